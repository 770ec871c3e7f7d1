global:
  scrape_interval: 5s
  evaluation_interval: 5s

rule_files: [alerts.yml]

scrape_configs:
  - job_name: orleanspbft # the alerts look for this name
    static_configs:
      - targets: ["replica-0:9464", "replica-1:9464", "replica-2:9464", "replica-3:9464"]
