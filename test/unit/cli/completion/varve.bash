# Completion of varve for bash. In ~/.bashrc: eval "$(varve completion bash)"
_varve() {
  local current="${COMP_WORDS[COMP_CWORD]}" previous="${COMP_WORDS[COMP_CWORD - 1]}"
  local place='' next words='' flags=''
  local -i i
  for ((i = 1; i < COMP_CWORD; i++)); do
    next="${place:+$place }${COMP_WORDS[i]}"
    case "$next" in
      'start' | 'local' | 'topic' | 'topic create' | 'topic list' | 'topic describe' | 'topic alter' | 'topic delete' | 'produce' | 'consume' | 'replay' | 'offsets' | 'group' | 'group list' | 'group describe' | 'group reset' | 'group delete' | 'group delete-offsets' | 'cluster' | 'cluster upgrade' | 'cluster describe' | 'cluster health' | 'broker' | 'broker list' | 'broker drain' | 'broker remove' | 'broker replace' | 'partition' | 'partition describe' | 'partition reassign' | 'partition elect' | 'partition begin-anew' | 'quorum' | 'quorum describe' | 'quorum add-voter' | 'quorum remove-voter' | 'quorum transfer' | 'quorum recover' | 'quorum rejoin' | 'log' | 'log dump' | 'log verify' | 'log adopt' | 'snapshot' | 'snapshot dump' | 'config' | 'config show' | 'config set' | 'config unset' | 'config docs' | 'completion') place="$next" ;;
    esac
  done
  COMPREPLY=()
  case "$place $previous" in
    'start --data-dir' | 'start --grpc' | 'start --kafka' | 'start --http' | 'start --config' | 'start --set' | 'start --node-id' | 'start --voters' | 'start --peer' | 'start --rack' | 'local --nodes' | 'local --data-dir' | 'local --config' | 'local --set' | 'topic create --partitions' | 'topic create --replication-factor' | 'topic create --config' | 'topic create --brokers' | 'topic create --tls-ca' | 'topic create --tls-cert' | 'topic create --tls-key' | 'topic list --brokers' | 'topic list --tls-ca' | 'topic list --tls-cert' | 'topic list --tls-key' | 'topic describe --brokers' | 'topic describe --tls-ca' | 'topic describe --tls-cert' | 'topic describe --tls-key' | 'topic alter --partitions' | 'topic alter --replication-factor' | 'topic alter --config' | 'topic alter --unset' | 'topic alter --brokers' | 'topic alter --tls-ca' | 'topic alter --tls-cert' | 'topic alter --tls-key' | 'topic delete --brokers' | 'topic delete --tls-ca' | 'topic delete --tls-cert' | 'topic delete --tls-key' | 'produce --file' | 'produce --key-separator' | 'produce --partition' | 'produce --timeout' | 'produce --brokers' | 'produce --tls-ca' | 'produce --tls-cert' | 'produce --tls-key' | 'consume --group' | 'consume --partition' | 'consume --from' | 'consume --last' | 'consume --rack' | 'consume --max-records' | 'consume --key-separator' | 'consume --brokers' | 'consume --tls-ca' | 'consume --tls-cert' | 'consume --tls-key' | 'replay --from' | 'replay --checkpoint' | 'replay --key-separator' | 'replay --brokers' | 'replay --tls-ca' | 'replay --tls-cert' | 'replay --tls-key' | 'offsets --brokers' | 'offsets --tls-ca' | 'offsets --tls-cert' | 'offsets --tls-key' | 'group list --brokers' | 'group list --tls-ca' | 'group list --tls-cert' | 'group list --tls-key' | 'group describe --brokers' | 'group describe --tls-ca' | 'group describe --tls-cert' | 'group describe --tls-key' | 'group reset --topic' | 'group reset --to' | 'group reset --from-file' | 'group reset --brokers' | 'group reset --tls-ca' | 'group reset --tls-cert' | 'group reset --tls-key' | 'group delete --brokers' | 'group delete --tls-ca' | 'group delete --tls-cert' | 'group delete --tls-key' | 'group delete-offsets --topic' | 'group delete-offsets --brokers' | 'group delete-offsets --tls-ca' | 'group delete-offsets --tls-cert' | 'group delete-offsets --tls-key' | 'cluster upgrade --brokers' | 'cluster upgrade --tls-ca' | 'cluster upgrade --tls-cert' | 'cluster upgrade --tls-key' | 'cluster describe --brokers' | 'cluster describe --tls-ca' | 'cluster describe --tls-cert' | 'cluster describe --tls-key' | 'cluster health --brokers' | 'cluster health --tls-ca' | 'cluster health --tls-cert' | 'cluster health --tls-key' | 'broker list --brokers' | 'broker list --tls-ca' | 'broker list --tls-cert' | 'broker list --tls-key' | 'broker drain --brokers' | 'broker drain --tls-ca' | 'broker drain --tls-cert' | 'broker drain --tls-key' | 'broker remove --brokers' | 'broker remove --tls-ca' | 'broker remove --tls-cert' | 'broker remove --tls-key' | 'broker replace --brokers' | 'broker replace --tls-ca' | 'broker replace --tls-cert' | 'broker replace --tls-key' | 'partition describe --brokers' | 'partition describe --tls-ca' | 'partition describe --tls-cert' | 'partition describe --tls-key' | 'partition reassign --brokers' | 'partition reassign --tls-ca' | 'partition reassign --tls-cert' | 'partition reassign --tls-key' | 'partition elect --brokers' | 'partition elect --tls-ca' | 'partition elect --tls-cert' | 'partition elect --tls-key' | 'partition begin-anew --brokers' | 'partition begin-anew --tls-ca' | 'partition begin-anew --tls-cert' | 'partition begin-anew --tls-key' | 'quorum describe --brokers' | 'quorum describe --tls-ca' | 'quorum describe --tls-cert' | 'quorum describe --tls-key' | 'quorum add-voter --brokers' | 'quorum add-voter --tls-ca' | 'quorum add-voter --tls-cert' | 'quorum add-voter --tls-key' | 'quorum remove-voter --brokers' | 'quorum remove-voter --tls-ca' | 'quorum remove-voter --tls-cert' | 'quorum remove-voter --tls-key' | 'quorum transfer --brokers' | 'quorum transfer --tls-ca' | 'quorum transfer --tls-cert' | 'quorum transfer --tls-key' | 'quorum rejoin --cluster-id' | 'log adopt --node-id' | 'config show --brokers' | 'config show --tls-ca' | 'config show --tls-cert' | 'config show --tls-key' | 'config set --node' | 'config set --brokers' | 'config set --tls-ca' | 'config set --tls-cert' | 'config set --tls-key' | 'config unset --node' | 'config unset --brokers' | 'config unset --tls-ca' | 'config unset --tls-cert' | 'config unset --tls-key') return ;;
    'produce --format') words='value json' ;;
    'produce --compression') words='none gzip snappy lz4 zstd' ;;
    'produce --acks') words='all leader' ;;
    'consume --format') words='value json' ;;
    'replay --format') words='value json' ;;
    *)
      case "$place" in
        '') words='start local topic produce consume replay offsets group cluster broker partition quorum log snapshot config completion' flags='--version --help' ;;
        'start') words='' flags='--data-dir --grpc --kafka --http --config --set --insecure --node-id --voters --peer --rack --json --help' ;;
        'local') words='' flags='--nodes --data-dir --config --set --help' ;;
        'topic') words='create list describe alter delete' flags='--help' ;;
        'topic create') words='' flags='--partitions --replication-factor --config --json --brokers --tls-ca --tls-cert --tls-key --help' ;;
        'topic list') words='' flags='--json --brokers --tls-ca --tls-cert --tls-key --help' ;;
        'topic describe') words='' flags='--json --brokers --tls-ca --tls-cert --tls-key --help' ;;
        'topic alter') words='' flags='--partitions --replication-factor --config --unset --json --brokers --tls-ca --tls-cert --tls-key --help' ;;
        'topic delete') words='' flags='--yes --json --brokers --tls-ca --tls-cert --tls-key --help' ;;
        'produce') words='' flags='--file --key-separator --format --raw --compression --acks --partition --timeout --json --brokers --tls-ca --tls-cert --tls-key --help' ;;
        'consume') words='' flags='--group --partition --from --last --until-end --rack --max-records --format --key-separator --brokers --tls-ca --tls-cert --tls-key --help' ;;
        'replay') words='' flags='--from --checkpoint --until-end --format --key-separator --brokers --tls-ca --tls-cert --tls-key --help' ;;
        'offsets') words='' flags='--json --brokers --tls-ca --tls-cert --tls-key --help' ;;
        'group') words='list describe reset delete delete-offsets' flags='--help' ;;
        'group list') words='' flags='--json --brokers --tls-ca --tls-cert --tls-key --help' ;;
        'group describe') words='' flags='--watch --json --brokers --tls-ca --tls-cert --tls-key --help' ;;
        'group reset') words='' flags='--topic --to --from-file --dry-run --json --brokers --tls-ca --tls-cert --tls-key --help' ;;
        'group delete') words='' flags='--json --brokers --tls-ca --tls-cert --tls-key --help' ;;
        'group delete-offsets') words='' flags='--topic --json --brokers --tls-ca --tls-cert --tls-key --help' ;;
        'cluster') words='upgrade describe health' flags='--help' ;;
        'cluster upgrade') words='' flags='--dry-run --json --brokers --tls-ca --tls-cert --tls-key --help' ;;
        'cluster describe') words='' flags='--json --brokers --tls-ca --tls-cert --tls-key --help' ;;
        'cluster health') words='' flags='--json --brokers --tls-ca --tls-cert --tls-key --help' ;;
        'broker') words='list drain remove replace' flags='--help' ;;
        'broker list') words='' flags='--json --brokers --tls-ca --tls-cert --tls-key --help' ;;
        'broker drain') words='' flags='--no-wait --dry-run --json --brokers --tls-ca --tls-cert --tls-key --help' ;;
        'broker remove') words='' flags='--json --brokers --tls-ca --tls-cert --tls-key --help' ;;
        'broker replace') words='' flags='--json --brokers --tls-ca --tls-cert --tls-key --help' ;;
        'partition') words='describe reassign elect begin-anew' flags='--help' ;;
        'partition describe') words='' flags='--moving --json --brokers --tls-ca --tls-cert --tls-key --help' ;;
        'partition reassign') words='' flags='--cancel --wait --dry-run --json --brokers --tls-ca --tls-cert --tls-key --help' ;;
        'partition elect') words='' flags='--unclean --json --brokers --tls-ca --tls-cert --tls-key --help' ;;
        'partition begin-anew') words='' flags='--yes --json --brokers --tls-ca --tls-cert --tls-key --help' ;;
        'quorum') words='describe add-voter remove-voter transfer recover rejoin' flags='--help' ;;
        'quorum describe') words='' flags='--json --brokers --tls-ca --tls-cert --tls-key --help' ;;
        'quorum add-voter') words='' flags='--json --brokers --tls-ca --tls-cert --tls-key --help' ;;
        'quorum remove-voter') words='' flags='--force --json --brokers --tls-ca --tls-cert --tls-key --help' ;;
        'quorum transfer') words='' flags='--json --brokers --tls-ca --tls-cert --tls-key --help' ;;
        'quorum recover') words='' flags='--yes --json --help' ;;
        'quorum rejoin') words='' flags='--cluster-id --yes --json --help' ;;
        'log') words='dump verify adopt' flags='--help' ;;
        'log dump') words='' flags='--records --json --help' ;;
        'log verify') words='' flags='--json --help' ;;
        'log adopt') words='' flags='--node-id --json --help' ;;
        'snapshot') words='dump' flags='--help' ;;
        'snapshot dump') words='' flags='--log --json --help' ;;
        'config') words='show set unset docs' flags='--help' ;;
        'config show') words='' flags='--all --json --brokers --tls-ca --tls-cert --tls-key --help' ;;
        'config set') words='' flags='--node --json --brokers --tls-ca --tls-cert --tls-key --help' ;;
        'config unset') words='' flags='--node --json --brokers --tls-ca --tls-cert --tls-key --help' ;;
        'config docs') words='' flags='--help' ;;
        'completion') words='bash zsh fish' flags='--help' ;;
      esac
      [[ "$current" == -* ]] && words="$flags"
      ;;
  esac
  mapfile -t COMPREPLY < <(compgen -W "$words" -- "$current")
}
complete -o default -F _varve varve
