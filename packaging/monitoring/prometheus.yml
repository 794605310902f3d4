# Prometheus for Cairn; see cairn-monitoring(7). Paths are relative to this file.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

alerting:
  alertmanagers:
    - static_configs:
        - targets: ["localhost:9093"]

rule_files:
  - cairn-alerts.yml

scrape_configs:
  # The alerts and the dashboard select this job by its name.
  - job_name: cairn
    file_sd_configs:
      - files: [cairn/*.json, cairn/*.yml]
