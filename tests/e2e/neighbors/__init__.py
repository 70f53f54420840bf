"""A stack beside what people already run."""
