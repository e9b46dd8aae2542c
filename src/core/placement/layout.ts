/** Where a broker runs. */
export interface Site {
  readonly nodeId: number;
  /** Without one, its machine is its rack. */
  readonly rack: string;
  /** Without one, it has a machine of its own. */
  readonly machine?: string | undefined;
}

/** The brokers of a machine may share a disk, so copies to any of them count for all. */
interface Machine {
  incomingBytes: number;
}

/** A broker with what it will hold when all moves have ended. */
export class Broker {
  readonly nodeId: number;
  /** Compared by identity. */
  readonly rack: object;
  readonly machine: Machine;
  /** Whether a balance may take replicas from it, and give it some. */
  gives = false;
  takes = false;
  isRunning = false;
  /** What its disk may still get. */
  roomBytes: number = Number.POSITIVE_INFINITY;
  replicas = 0;
  /** The partitions whose preferred leader it is. */
  leaders = 0;
  bytes = 0;

  constructor(nodeId: number, rack: object, machine: Machine) {
    this.nodeId = nodeId;
    this.rack = rack;
    this.machine = machine;
  }

  hasRoomFor(bytes: number): boolean {
    return this.machine.incomingBytes + bytes <= this.roomBytes;
  }
}

/** How many replicas, or leaderships, of one topic each broker has. */
type Counts = Map<Broker, number>;

export class Topic {
  readonly partitions: Partition[] = [];
  /** The brokers to which a `Balancer` gives none of its replicas or leaderships. */
  barred: readonly Broker[] = [];
  #counts: { readonly replicas: Counts; readonly leaders: Counts } | undefined;

  allows(broker: Broker): boolean {
    return !this.barred.includes(broker);
  }

  replicasOn(broker: Broker): number {
    return this.#counted.replicas.get(broker) ?? 0;
  }

  leadersOn(broker: Broker): number {
    return this.#counted.leaders.get(broker) ?? 0;
  }

  /** Call it when a partition has changed. */
  count(kind: 'replicas' | 'leaders', broker: Broker, by: number): void {
    const counts = this.#counts?.[kind];
    counts?.set(broker, (counts.get(broker) ?? 0) + by);
  }

  /** Counted at the first use, as most topics of a large cluster are never asked. */
  get #counted(): { readonly replicas: Counts; readonly leaders: Counts } {
    if (this.#counts !== undefined) return this.#counts;
    this.#counts = { replicas: new Map(), leaders: new Map() };
    for (const { replicas } of this.partitions) {
      for (const broker of replicas) this.count('replicas', broker, 1);
      if (replicas.length > 0) this.count('leaders', replicas[0]!, 1);
    }
    return this.#counts;
  }
}

/** A partition whose changes keep the counts of its topic and its brokers. */
export class Partition {
  readonly topic: Topic;
  /** The preferred leader first. */
  replicas: readonly Broker[];
  readonly bytes: number;
  /** Whether a balance leaves it alone. */
  isFixed = false;

  /** The brokers' counts must include it already. */
  constructor(topic: Topic, replicas: readonly Broker[], bytes = 0) {
    this.topic = topic;
    this.replicas = replicas;
    this.bytes = bytes;
    topic.partitions.push(this);
  }

  get ids(): number[] {
    return this.replicas.map(({ nodeId }) => nodeId);
  }

  /** The new replica takes the place of the old one in the order. */
  move(from: Broker, to: Broker): void {
    this.assign(this.replicas.map((each) => (each === from ? to : each)));
  }

  prefer(leader: Broker): void {
    this.assign([leader, ...this.replicas.filter((each) => each !== leader)]);
  }

  assign(replicas: readonly Broker[]): void {
    for (const broker of replicas)
      if (!this.replicas.includes(broker)) broker.machine.incomingBytes += this.bytes;
    this.#count(-1);
    this.replicas = replicas;
    this.#count(1);
  }

  #count(by: number): void {
    const { topic, replicas } = this;
    countOnBrokers(replicas, this.bytes, by);
    for (const broker of replicas) topic.count('replicas', broker, by);
    if (replicas.length > 0) topic.count('leaders', replicas[0]!, by);
  }
}

function countOnBrokers(replicas: readonly Broker[], bytes: number, by: number): void {
  for (const broker of replicas) {
    broker.replicas += by;
    broker.bytes += by * bytes;
  }
  if (replicas.length > 0) replicas[0]!.leaders += by;
}

/** The brokers of a cluster, in which a plan is worked out. */
export class Layout {
  readonly topics: Topic[] = [];
  readonly #brokers = new Map<number, Broker>();
  readonly #racks = new Map<string | object, object>();
  readonly #machines = new Map<string | number, Machine>();

  constructor(sites: Iterable<Site>) {
    for (const site of sites) this.#addBroker(site);
  }

  get brokers(): Broker[] {
    return [...this.#brokers.values()];
  }

  /** A node that is no broker may still have replicas. */
  broker(nodeId: number): Broker {
    return this.#brokers.get(nodeId) ?? this.#addBroker({ nodeId, rack: '' });
  }

  addTopic(): Topic {
    const topic = new Topic();
    this.topics.push(topic);
    return topic;
  }

  /** Adds a partition, and counts it for its brokers. All of a topic come before any plan. */
  addPartition(topic: Topic, replicaIds: readonly number[], bytes = 0): Partition {
    const replicas = replicaIds.map((id) => this.broker(id));
    countOnBrokers(replicas, bytes, 1);
    return new Partition(topic, replicas, bytes);
  }

  #addBroker({ nodeId, rack, machine: name }: Site): Broker {
    const machine = shared(this.#machines, name || nodeId, { incomingBytes: 0 });
    const broker = new Broker(nodeId, shared(this.#racks, rack || machine, {}), machine);
    this.#brokers.set(nodeId, broker);
    return broker;
  }
}

const shared = <K, V>(known: Map<K, V>, key: K, fresh: V): V =>
  known.get(key) ?? known.set(key, fresh).get(key)!;
