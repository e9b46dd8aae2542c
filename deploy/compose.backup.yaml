# Adds a continuous, encrypted backup to compose.yaml. In a clone:
#
#   export BACKUP=~/varve-backup BACKUP_GID=$(id -g) BACKUP_DESTINATION=s3://BUCKET/PREFIX
#   mkdir -m 750 "$BACKUP" && npx varve backup keygen "$BACKUP/backup.key"
#   chmod g+r "$BACKUP/backup.key" && touch "$BACKUP/backup.env"
#   docker compose -f deploy/compose.yaml -f deploy/compose.backup.yaml up --wait
#
# Before the last line, write AWS_ACCESS_KEY_ID=… and the other variables into backup.env.
# With compose.secure.yaml, copy client/ca.crt into $BACKUP, and add VARVE_USERNAME,
# VARVE_PASSWORD and VARVE_TLS_CA=/etc/varve/backup/ca.crt.
# To try it without a bucket, give /var/lib/varve/backups, which lies in the volume below.
services:
  backup:
    build:
      context: ..
      dockerfile: deploy/Dockerfile
    command: [backup, create, "${BACKUP_DESTINATION:?set it to s3://BUCKET/PREFIX}", --every, 30s]
    # The nodes tell clients their published ports. Docker Desktop must have host networking on.
    network_mode: host
    env_file: ["${BACKUP:?set it to the folder of backup.key and backup.env}/backup.env"]
    environment:
      VARVE_BROKERS: 127.0.0.1:9095,127.0.0.1:9105,127.0.0.1:9115
      VARVE_BACKUP_KEY_FILE: /etc/varve/backup/backup.key
    group_add: ["${BACKUP_GID:?set it to the group that may read the key}"]
    volumes: ["${BACKUP}:/etc/varve/backup:ro", "backups:/var/lib/varve"]
    # That of the image asks a node. `up --wait` needs one.
    healthcheck:
      test: [CMD, "true"]
    restart: unless-stopped
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    mem_limit: 1g
    logging:
      driver: local

volumes:
  backups:
