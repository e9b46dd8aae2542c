#compdef varve
# Completion of varve for zsh. In ~/.zshrc, after compinit: source <(varve completion zsh)
_varve() {
  local place='' next word
  local -a found flags
  for word in "${(@)words[2,CURRENT-1]}"; do
    next="${place:+$place }$word"
    case "$next" in
      'start' | 'local' | 'topic' | 'topic create' | 'topic list' | 'topic describe' | 'topic alter' | 'topic delete' | 'produce' | 'consume' | 'replay' | 'offsets' | 'group' | 'group list' | 'group describe' | 'group reset' | 'group delete' | 'group delete-offsets' | 'cluster' | 'cluster upgrade' | 'cluster describe' | 'cluster health' | 'broker' | 'broker list' | 'broker drain' | 'broker remove' | 'broker replace' | 'partition' | 'partition describe' | 'partition reassign' | 'partition elect' | 'partition begin-anew' | 'quorum' | 'quorum describe' | 'quorum add-voter' | 'quorum remove-voter' | 'quorum transfer' | 'quorum recover' | 'quorum rejoin' | 'log' | 'log dump' | 'log verify' | 'log adopt' | 'snapshot' | 'snapshot dump' | 'config' | 'config show' | 'config set' | 'config unset' | 'config docs' | 'completion') place="$next" ;;
    esac
  done
  case "$place ${words[CURRENT-1]}" in
    'start --data-dir' | 'start --grpc' | 'start --kafka' | 'start --http' | 'start --config' | 'start --set' | 'start --node-id' | 'start --voters' | 'start --peer' | 'start --rack' | 'local --nodes' | 'local --data-dir' | 'local --config' | 'local --set' | 'topic create --partitions' | 'topic create --replication-factor' | 'topic create --config' | 'topic create --brokers' | 'topic create --tls-ca' | 'topic create --tls-cert' | 'topic create --tls-key' | 'topic list --brokers' | 'topic list --tls-ca' | 'topic list --tls-cert' | 'topic list --tls-key' | 'topic describe --brokers' | 'topic describe --tls-ca' | 'topic describe --tls-cert' | 'topic describe --tls-key' | 'topic alter --partitions' | 'topic alter --replication-factor' | 'topic alter --config' | 'topic alter --unset' | 'topic alter --brokers' | 'topic alter --tls-ca' | 'topic alter --tls-cert' | 'topic alter --tls-key' | 'topic delete --brokers' | 'topic delete --tls-ca' | 'topic delete --tls-cert' | 'topic delete --tls-key' | 'produce --file' | 'produce --key-separator' | 'produce --partition' | 'produce --timeout' | 'produce --brokers' | 'produce --tls-ca' | 'produce --tls-cert' | 'produce --tls-key' | 'consume --group' | 'consume --partition' | 'consume --from' | 'consume --last' | 'consume --rack' | 'consume --max-records' | 'consume --key-separator' | 'consume --brokers' | 'consume --tls-ca' | 'consume --tls-cert' | 'consume --tls-key' | 'replay --from' | 'replay --checkpoint' | 'replay --key-separator' | 'replay --brokers' | 'replay --tls-ca' | 'replay --tls-cert' | 'replay --tls-key' | 'offsets --brokers' | 'offsets --tls-ca' | 'offsets --tls-cert' | 'offsets --tls-key' | 'group list --brokers' | 'group list --tls-ca' | 'group list --tls-cert' | 'group list --tls-key' | 'group describe --brokers' | 'group describe --tls-ca' | 'group describe --tls-cert' | 'group describe --tls-key' | 'group reset --topic' | 'group reset --to' | 'group reset --from-file' | 'group reset --brokers' | 'group reset --tls-ca' | 'group reset --tls-cert' | 'group reset --tls-key' | 'group delete --brokers' | 'group delete --tls-ca' | 'group delete --tls-cert' | 'group delete --tls-key' | 'group delete-offsets --topic' | 'group delete-offsets --brokers' | 'group delete-offsets --tls-ca' | 'group delete-offsets --tls-cert' | 'group delete-offsets --tls-key' | 'cluster upgrade --brokers' | 'cluster upgrade --tls-ca' | 'cluster upgrade --tls-cert' | 'cluster upgrade --tls-key' | 'cluster describe --brokers' | 'cluster describe --tls-ca' | 'cluster describe --tls-cert' | 'cluster describe --tls-key' | 'cluster health --brokers' | 'cluster health --tls-ca' | 'cluster health --tls-cert' | 'cluster health --tls-key' | 'broker list --brokers' | 'broker list --tls-ca' | 'broker list --tls-cert' | 'broker list --tls-key' | 'broker drain --brokers' | 'broker drain --tls-ca' | 'broker drain --tls-cert' | 'broker drain --tls-key' | 'broker remove --brokers' | 'broker remove --tls-ca' | 'broker remove --tls-cert' | 'broker remove --tls-key' | 'broker replace --brokers' | 'broker replace --tls-ca' | 'broker replace --tls-cert' | 'broker replace --tls-key' | 'partition describe --brokers' | 'partition describe --tls-ca' | 'partition describe --tls-cert' | 'partition describe --tls-key' | 'partition reassign --brokers' | 'partition reassign --tls-ca' | 'partition reassign --tls-cert' | 'partition reassign --tls-key' | 'partition elect --brokers' | 'partition elect --tls-ca' | 'partition elect --tls-cert' | 'partition elect --tls-key' | 'partition begin-anew --brokers' | 'partition begin-anew --tls-ca' | 'partition begin-anew --tls-cert' | 'partition begin-anew --tls-key' | 'quorum describe --brokers' | 'quorum describe --tls-ca' | 'quorum describe --tls-cert' | 'quorum describe --tls-key' | 'quorum add-voter --brokers' | 'quorum add-voter --tls-ca' | 'quorum add-voter --tls-cert' | 'quorum add-voter --tls-key' | 'quorum remove-voter --brokers' | 'quorum remove-voter --tls-ca' | 'quorum remove-voter --tls-cert' | 'quorum remove-voter --tls-key' | 'quorum transfer --brokers' | 'quorum transfer --tls-ca' | 'quorum transfer --tls-cert' | 'quorum transfer --tls-key' | 'quorum rejoin --cluster-id' | 'log adopt --node-id' | 'config show --brokers' | 'config show --tls-ca' | 'config show --tls-cert' | 'config show --tls-key' | 'config set --node' | 'config set --brokers' | 'config set --tls-ca' | 'config set --tls-cert' | 'config set --tls-key' | 'config unset --node' | 'config unset --brokers' | 'config unset --tls-ca' | 'config unset --tls-cert' | 'config unset --tls-key') _files; return ;;
    'produce --format') compadd value json; return ;;
    'produce --compression') compadd none gzip snappy lz4 zstd; return ;;
    'produce --acks') compadd all leader; return ;;
    'consume --format') compadd value json; return ;;
    'replay --format') compadd value json; return ;;
  esac
  case "$place" in
    '') found=(
      'start:run a broker until it is told to stop'
      'local:run a cluster on this machine until it is told to stop, for trying it out'
      'topic:make, show, change and delete topics'
      'produce:write records, one a line of standard input'
      'consume:print records as they arrive'
      'replay:print the old records, say when that is done, and go on live'
      'offsets:show the first and the next offset of partitions'
      'group:show consumer groups, and say where they go on'
      'cluster:about the cluster'
      'broker:show, empty and remove brokers'
      'partition:show and move the replicas of partitions'
      'quorum:show and change who keeps the metadata'
      'log:look into partitions'\'' folders without a broker; also Kafka'\''s'
      'snapshot:look into the metadata of a node that is stopped'
      'config:about the settings of a broker'
      'completion:print a script that completes commands and options in a shell') flags=(
      '--version:show the version'
      '--help:show help') ;;
    'start') found=() flags=(
      '--data-dir:folder of all its data; made if it is not there'
      '--grpc:where to serve clients (default: 127.0.0.1:9095)'
      '--kafka:where to serve Kafka clients; empty for nowhere (default: 127.0.0.1:9092)'
      '--http:where to serve metrics and health (default: 127.0.0.1:9644)'
      '--config:settings as YAML or JSON (or VARVE_CONFIG)'
      '--set:one setting (see: varve config docs); may be repeated'
      '--insecure:allow everybody who reaches it to do anything'
      '--node-id:number of this node (default: 1)'
      '--voters:nodes that form the cluster, by their peer ports; the same on each'
      '--peer:where to serve the other nodes (default: 127.0.0.1:9093)'
      '--rack:rack, zone or host of this node'
      '--json:print one line of JSON when ready'
      '--help:show help') ;;
    'local') found=() flags=(
      '--nodes:number of nodes'
      '--data-dir:folder of all their data'
      '--config:settings of all of them, as YAML or JSON'
      '--set:a setting of all of them, or a listener of the first; may be repeated'
      '--help:show help') ;;
    'topic') found=(
      'create:make a topic'
      'list:list all topics'
      'describe:show partitions and settings of topics'
      'alter:change a topic'
      'delete:delete topics with all their records') flags=(
      '--help:show help') ;;
    'topic create') found=() flags=(
      '--partitions:number of partitions (default: the broker'\''s)'
      '--replication-factor:copies (default: the broker'\''s)'
      '--config:a setting of the topic; may be repeated'
      '--json:print JSON'
      '--brokers:brokers to begin with (default: 127.0.0.1:9095, or VARVE_BROKERS)'
      '--tls-ca:authorities to trust, as PEM; switches TLS on'
      '--tls-cert:certificate to present, as PEM'
      '--tls-key:private key of the certificate, as PEM'
      '--help:show help') ;;
    'topic list') found=() flags=(
      '--json:print JSON'
      '--brokers:brokers to begin with (default: 127.0.0.1:9095, or VARVE_BROKERS)'
      '--tls-ca:authorities to trust, as PEM; switches TLS on'
      '--tls-cert:certificate to present, as PEM'
      '--tls-key:private key of the certificate, as PEM'
      '--help:show help') ;;
    'topic describe') found=() flags=(
      '--json:print JSON'
      '--brokers:brokers to begin with (default: 127.0.0.1:9095, or VARVE_BROKERS)'
      '--tls-ca:authorities to trust, as PEM; switches TLS on'
      '--tls-cert:certificate to present, as PEM'
      '--tls-key:private key of the certificate, as PEM'
      '--help:show help') ;;
    'topic alter') found=() flags=(
      '--partitions:number of partitions, more than now'
      '--replication-factor:copies of each partition'
      '--config:a setting to set; may be repeated'
      '--unset:a setting to put back to its default; may be repeated'
      '--json:print JSON'
      '--brokers:brokers to begin with (default: 127.0.0.1:9095, or VARVE_BROKERS)'
      '--tls-ca:authorities to trust, as PEM; switches TLS on'
      '--tls-cert:certificate to present, as PEM'
      '--tls-key:private key of the certificate, as PEM'
      '--help:show help') ;;
    'topic delete') found=() flags=(
      '--yes:at a terminal, delete also the topic with the offsets of all groups'
      '--json:print JSON'
      '--brokers:brokers to begin with (default: 127.0.0.1:9095, or VARVE_BROKERS)'
      '--tls-ca:authorities to trust, as PEM; switches TLS on'
      '--tls-cert:certificate to present, as PEM'
      '--tls-key:private key of the certificate, as PEM'
      '--help:show help') ;;
    'produce') found=() flags=(
      '--file:read this file instead'
      '--key-separator:what stands between key and value in a line'
      '--format:a line is the value, or JSON as consume prints it'
      '--raw:keep carriage returns at the ends of lines, and a byte order mark'
      '--compression:how batches are compressed'
      '--acks:who must have a record: all replicas in sync, or their leader'
      '--partition:write to this partition only'
      '--timeout:how long to retry a record'
      '--json:print {"line":…,"partition":…,"offset":…} per acknowledged record'
      '--brokers:brokers to begin with (default: 127.0.0.1:9095, or VARVE_BROKERS)'
      '--tls-ca:authorities to trust, as PEM; switches TLS on'
      '--tls-cert:certificate to present, as PEM'
      '--tls-key:private key of the certificate, as PEM'
      '--help:show help') ;;
    'consume') found=() flags=(
      '--group:go on where this consumer group is, and share its work'
      '--partition:read this partition only'
      '--from:earliest, latest, an offset, a time (2026-01-31T12:00:00Z, 1769860800000ms) or how long ago (-5m) (default: latest, or earliest with --until-end or --group)'
      '--last:begin so many records before the end of each partition'
      '--until-end:stop after the last record that was there at the start'
      '--rack:read from replicas in this rack (see replica.selector.class)'
      '--max-records:stop after so many'
      '--format:the bytes of the value and a line feed, or a line of JSON'
      '--key-separator:with the value format: print the key and this first'
      '--brokers:brokers to begin with (default: 127.0.0.1:9095, or VARVE_BROKERS)'
      '--tls-ca:authorities to trust, as PEM; switches TLS on'
      '--tls-cert:certificate to present, as PEM'
      '--tls-key:private key of the certificate, as PEM'
      '--help:show help') ;;
    'replay') found=() flags=(
      '--from:earliest (the default), an offset, a time or how long ago (-5m)'
      '--checkpoint:keep the position in this file; if it exists, go on from there'
      '--until-end:stop when the replay has caught up'
      '--format:the bytes of the value and a line feed, or a line of JSON'
      '--key-separator:with the value format: print the key and this first'
      '--brokers:brokers to begin with (default: 127.0.0.1:9095, or VARVE_BROKERS)'
      '--tls-ca:authorities to trust, as PEM; switches TLS on'
      '--tls-cert:certificate to present, as PEM'
      '--tls-key:private key of the certificate, as PEM'
      '--help:show help') ;;
    'offsets') found=() flags=(
      '--json:print JSON'
      '--brokers:brokers to begin with (default: 127.0.0.1:9095, or VARVE_BROKERS)'
      '--tls-ca:authorities to trust, as PEM; switches TLS on'
      '--tls-cert:certificate to present, as PEM'
      '--tls-key:private key of the certificate, as PEM'
      '--help:show help') ;;
    'group') found=(
      'list:list all consumer groups'
      'describe:show who reads which partition, and how many records it is behind'
      'reset:say where a group without members goes on'
      'delete:delete a group without members, with its offsets'
      'delete-offsets:forget how far a group was in topics that no member reads') flags=(
      '--help:show help') ;;
    'group list') found=() flags=(
      '--json:print JSON'
      '--brokers:brokers to begin with (default: 127.0.0.1:9095, or VARVE_BROKERS)'
      '--tls-ca:authorities to trust, as PEM; switches TLS on'
      '--tls-cert:certificate to present, as PEM'
      '--tls-key:private key of the certificate, as PEM'
      '--help:show help') ;;
    'group describe') found=() flags=(
      '--watch:show it again every two seconds'
      '--json:print JSON'
      '--brokers:brokers to begin with (default: 127.0.0.1:9095, or VARVE_BROKERS)'
      '--tls-ca:authorities to trust, as PEM; switches TLS on'
      '--tls-cert:certificate to present, as PEM'
      '--tls-key:private key of the certificate, as PEM'
      '--help:show help') ;;
    'group reset') found=() flags=(
      '--topic:only this, as orders or orders:0,2; may be repeated'
      '--to:earliest, latest, an offset, a time (2026-01-31T12:00:00Z, 1769860800000ms) or how long ago (-5m)'
      '--from-file:as the group was when describe --json printed this'
      '--dry-run:only show what would change'
      '--json:print JSON'
      '--brokers:brokers to begin with (default: 127.0.0.1:9095, or VARVE_BROKERS)'
      '--tls-ca:authorities to trust, as PEM; switches TLS on'
      '--tls-cert:certificate to present, as PEM'
      '--tls-key:private key of the certificate, as PEM'
      '--help:show help') ;;
    'group delete') found=() flags=(
      '--json:print JSON'
      '--brokers:brokers to begin with (default: 127.0.0.1:9095, or VARVE_BROKERS)'
      '--tls-ca:authorities to trust, as PEM; switches TLS on'
      '--tls-cert:certificate to present, as PEM'
      '--tls-key:private key of the certificate, as PEM'
      '--help:show help') ;;
    'group delete-offsets') found=() flags=(
      '--topic:a topic, as orders or orders:0,2; may be repeated'
      '--json:print JSON'
      '--brokers:brokers to begin with (default: 127.0.0.1:9095, or VARVE_BROKERS)'
      '--tls-ca:authorities to trust, as PEM; switches TLS on'
      '--tls-cert:certificate to present, as PEM'
      '--tls-key:private key of the certificate, as PEM'
      '--help:show help') ;;
    'cluster') found=(
      'upgrade:use what this version can do, when all nodes have it'
      'describe:show its id, controller and brokers'
      'health:show partitions that lack a leader or replicas; fails if there are any') flags=(
      '--help:show help') ;;
    'cluster upgrade') found=() flags=(
      '--dry-run:only check whether it is possible'
      '--json:print JSON'
      '--brokers:brokers to begin with (default: 127.0.0.1:9095, or VARVE_BROKERS)'
      '--tls-ca:authorities to trust, as PEM; switches TLS on'
      '--tls-cert:certificate to present, as PEM'
      '--tls-key:private key of the certificate, as PEM'
      '--help:show help') ;;
    'cluster describe') found=() flags=(
      '--json:print JSON'
      '--brokers:brokers to begin with (default: 127.0.0.1:9095, or VARVE_BROKERS)'
      '--tls-ca:authorities to trust, as PEM; switches TLS on'
      '--tls-cert:certificate to present, as PEM'
      '--tls-key:private key of the certificate, as PEM'
      '--help:show help') ;;
    'cluster health') found=() flags=(
      '--json:print JSON'
      '--brokers:brokers to begin with (default: 127.0.0.1:9095, or VARVE_BROKERS)'
      '--tls-ca:authorities to trust, as PEM; switches TLS on'
      '--tls-cert:certificate to present, as PEM'
      '--tls-key:private key of the certificate, as PEM'
      '--help:show help') ;;
    'broker') found=(
      'list:show all brokers, and how many partitions each holds and leads'
      'drain:move all partitions of a broker to others, and wait for that'
      'remove:forget a broker that is stopped and holds nothing'
      'replace:let a node begin again whose data directory is lost') flags=(
      '--help:show help') ;;
    'broker list') found=() flags=(
      '--json:print JSON'
      '--brokers:brokers to begin with (default: 127.0.0.1:9095, or VARVE_BROKERS)'
      '--tls-ca:authorities to trust, as PEM; switches TLS on'
      '--tls-cert:certificate to present, as PEM'
      '--tls-key:private key of the certificate, as PEM'
      '--help:show help') ;;
    'broker drain') found=() flags=(
      '--no-wait:end when the moves have begun'
      '--dry-run:only show what would move'
      '--json:print JSON'
      '--brokers:brokers to begin with (default: 127.0.0.1:9095, or VARVE_BROKERS)'
      '--tls-ca:authorities to trust, as PEM; switches TLS on'
      '--tls-cert:certificate to present, as PEM'
      '--tls-key:private key of the certificate, as PEM'
      '--help:show help') ;;
    'broker remove') found=() flags=(
      '--json:print JSON'
      '--brokers:brokers to begin with (default: 127.0.0.1:9095, or VARVE_BROKERS)'
      '--tls-ca:authorities to trust, as PEM; switches TLS on'
      '--tls-cert:certificate to present, as PEM'
      '--tls-key:private key of the certificate, as PEM'
      '--help:show help') ;;
    'broker replace') found=() flags=(
      '--json:print JSON'
      '--brokers:brokers to begin with (default: 127.0.0.1:9095, or VARVE_BROKERS)'
      '--tls-ca:authorities to trust, as PEM; switches TLS on'
      '--tls-cert:certificate to present, as PEM'
      '--tls-key:private key of the certificate, as PEM'
      '--help:show help') ;;
    'partition') found=(
      'describe:show leaders, replicas, and how far those are that copy records'
      'reassign:move a partition to other brokers while it is in use'
      'elect:give partitions their preferred leaders'
      'begin-anew:give up the records of a partition whose brokers are gone for good') flags=(
      '--help:show help') ;;
    'partition describe') found=() flags=(
      '--moving:only partitions that move'
      '--json:print JSON'
      '--brokers:brokers to begin with (default: 127.0.0.1:9095, or VARVE_BROKERS)'
      '--tls-ca:authorities to trust, as PEM; switches TLS on'
      '--tls-cert:certificate to present, as PEM'
      '--tls-key:private key of the certificate, as PEM'
      '--help:show help') ;;
    'partition reassign') found=() flags=(
      '--cancel:take back a move that is not finished'
      '--wait:end when it has moved, and tell how far it is'
      '--dry-run:only check it'
      '--json:print JSON'
      '--brokers:brokers to begin with (default: 127.0.0.1:9095, or VARVE_BROKERS)'
      '--tls-ca:authorities to trust, as PEM; switches TLS on'
      '--tls-cert:certificate to present, as PEM'
      '--tls-key:private key of the certificate, as PEM'
      '--help:show help') ;;
    'partition elect') found=() flags=(
      '--unclean:give a leader to those that have none: records that only others have are lost'
      '--json:print JSON'
      '--brokers:brokers to begin with (default: 127.0.0.1:9095, or VARVE_BROKERS)'
      '--tls-ca:authorities to trust, as PEM; switches TLS on'
      '--tls-cert:certificate to present, as PEM'
      '--tls-key:private key of the certificate, as PEM'
      '--help:show help') ;;
    'partition begin-anew') found=() flags=(
      '--yes:do it; otherwise it only says what is lost'
      '--json:print JSON'
      '--brokers:brokers to begin with (default: 127.0.0.1:9095, or VARVE_BROKERS)'
      '--tls-ca:authorities to trust, as PEM; switches TLS on'
      '--tls-cert:certificate to present, as PEM'
      '--tls-key:private key of the certificate, as PEM'
      '--help:show help') ;;
    'quorum') found=(
      'describe:show the leader, the voters and observers, and how far each is'
      'add-voter:let a node vote that runs as an observer and has caught up'
      'remove-voter:take a node out of the quorum'
      'transfer:make another voter the leader'
      'recover:make a node the only voter, after the majority was lost for good'
      'rejoin:let another node join the recovered cluster with its records') flags=(
      '--help:show help') ;;
    'quorum describe') found=() flags=(
      '--json:print JSON'
      '--brokers:brokers to begin with (default: 127.0.0.1:9095, or VARVE_BROKERS)'
      '--tls-ca:authorities to trust, as PEM; switches TLS on'
      '--tls-cert:certificate to present, as PEM'
      '--tls-key:private key of the certificate, as PEM'
      '--help:show help') ;;
    'quorum add-voter') found=() flags=(
      '--json:print JSON'
      '--brokers:brokers to begin with (default: 127.0.0.1:9095, or VARVE_BROKERS)'
      '--tls-ca:authorities to trust, as PEM; switches TLS on'
      '--tls-cert:certificate to present, as PEM'
      '--tls-key:private key of the certificate, as PEM'
      '--help:show help') ;;
    'quorum remove-voter') found=() flags=(
      '--force:also if those that answer are no majority of the voters that remain'
      '--json:print JSON'
      '--brokers:brokers to begin with (default: 127.0.0.1:9095, or VARVE_BROKERS)'
      '--tls-ca:authorities to trust, as PEM; switches TLS on'
      '--tls-cert:certificate to present, as PEM'
      '--tls-key:private key of the certificate, as PEM'
      '--help:show help') ;;
    'quorum transfer') found=() flags=(
      '--json:print JSON'
      '--brokers:brokers to begin with (default: 127.0.0.1:9095, or VARVE_BROKERS)'
      '--tls-ca:authorities to trust, as PEM; switches TLS on'
      '--tls-cert:certificate to present, as PEM'
      '--tls-key:private key of the certificate, as PEM'
      '--help:show help') ;;
    'quorum recover') found=() flags=(
      '--yes:do it; otherwise only say what may be missing'
      '--json:print JSON'
      '--help:show help') ;;
    'quorum rejoin') found=() flags=(
      '--cluster-id:the new id that recover has printed'
      '--yes:do it; otherwise only say what the node gives up'
      '--json:print JSON'
      '--help:show help') ;;
    'log') found=(
      'dump:show the batches'
      'verify:check batches, indexes and snapshots'
      'adopt:make partitions of a Kafka this node'\''s, after their folders were copied in') flags=(
      '--help:show help') ;;
    'log dump') found=() flags=(
      '--records:show the records of each batch, too'
      '--json:print JSON'
      '--help:show help') ;;
    'log verify') found=() flags=(
      '--json:print JSON'
      '--help:show help') ;;
    'log adopt') found=() flags=(
      '--node-id:number of the node (default: 1)'
      '--json:print JSON'
      '--help:show help') ;;
    'snapshot') found=(
      'dump:show what the snapshot of the metadata holds, a record a line') flags=(
      '--help:show help') ;;
    'snapshot dump') found=() flags=(
      '--log:show the entries behind the snapshot, too'
      '--json:print a line of JSON for each'
      '--help:show help') ;;
    'config') found=(
      'show:show the settings in effect of the first broker that --brokers names'
      'set:change settings of running brokers: defaults for topics, or the rate of copies'
      'unset:put settings back to what the brokers were started with'
      'docs:print all settings as a table in Markdown') flags=(
      '--help:show help') ;;
    'config show') found=() flags=(
      '--all:also those that nobody has changed'
      '--json:print JSON'
      '--brokers:brokers to begin with (default: 127.0.0.1:9095, or VARVE_BROKERS)'
      '--tls-ca:authorities to trust, as PEM; switches TLS on'
      '--tls-cert:certificate to present, as PEM'
      '--tls-key:private key of the certificate, as PEM'
      '--help:show help') ;;
    'config set') found=() flags=(
      '--node:only for this broker'
      '--json:print JSON'
      '--brokers:brokers to begin with (default: 127.0.0.1:9095, or VARVE_BROKERS)'
      '--tls-ca:authorities to trust, as PEM; switches TLS on'
      '--tls-cert:certificate to present, as PEM'
      '--tls-key:private key of the certificate, as PEM'
      '--help:show help') ;;
    'config unset') found=() flags=(
      '--node:only for this broker'
      '--json:print JSON'
      '--brokers:brokers to begin with (default: 127.0.0.1:9095, or VARVE_BROKERS)'
      '--tls-ca:authorities to trust, as PEM; switches TLS on'
      '--tls-cert:certificate to present, as PEM'
      '--tls-key:private key of the certificate, as PEM'
      '--help:show help') ;;
    'config docs') found=() flags=(
      '--help:show help') ;;
    'completion') found=(
      'bash'
      'zsh'
      'fish') flags=(
      '--help:show help') ;;
  esac
  [[ "$PREFIX" == -* ]] && found=("${flags[@]}")
  (( ${#found} )) && _describe varve found || _files
}
if [[ "${funcstack[1]}" == _varve ]]; then _varve "$@"; else compdef _varve varve; fi
