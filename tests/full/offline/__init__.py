"""Previews, refusals, settings files and the plugin, on the real engine without a cluster."""
