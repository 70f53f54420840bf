"""The service mesh: entries, the teams' rules, workloads and faults."""
