"""Metrics, alerts and a dashboard for Prometheus and Grafana. See README.md beside this file."""
