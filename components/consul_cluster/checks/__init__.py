"""What is asked, refused and warned about before the first resource is registered."""
