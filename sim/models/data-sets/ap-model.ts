import { includesAll, joined } from '../../../src/protocols/data-sets/index.ts'
import type { ApResult } from '../../../src/server/data-sets/core/index.ts'
import {
  below,
  type Call,
  type Cluster,
  type Host,
  type Model,
  pick,
  type RandomSource,
  type Run,
  SURVIVABLE,
} from '../../simulator/index.ts'
import { ApDisk, ApNode, type ApOperation, type ApTypes } from './ap-node.ts'

/** Elements with this prefix are added at most once, so their fate follows from the clients' calls alone. */
const UNIQUE = 'e'
/** Keys that are written and deleted again and again. */
const HOT_KEYS = ['a', 'b']

/** The nodes of one run. They must converge, lose no counter or set update, and purge every tombstone. */
export class ApCluster implements Cluster<ApTypes> {
  readonly nodes: ApNode[] = []
  readonly #run: Run<ApTypes>
  readonly #disks: ApDisk[] = []
  /** The number of times that each node was restored from an older disk. */
  readonly #restores: number[] = []
  /** The result of every write that any node has applied, by request, in the order of their last application. */
  readonly #results = new Map<number, ApResult>()
  /** For each node, whether it still has each unique element that it has had. */
  readonly #elements: Map<string, boolean>[] = []
  /** The digest of each node at its last check. */
  readonly #checked: number[] = []
  #starts = 0
  #staysAway: (node: number) => boolean = () => false

  constructor(run: Run<ApTypes>) {
    this.#run = run
  }

  emptyDisk(): ApDisk {
    return new ApDisk()
  }

  start(host: Host<ApTypes>, disk: ApDisk): ApNode {
    const { node } = host
    if (disk !== (this.#disks[node] ?? disk)) {
      this.#restores[node] = (this.#restores[node] ?? 0) + 1
      this.#elements[node] = new Map()
      this.#run.saw('restored')
    }
    this.#disks[node] = disk
    this.nodes[node] = new ApNode(host, disk, {
      ...this.#run.settings,
      nodes: this.#run.nodes,
      runId: `${node}.${++this.#starts}`,
      applied: (request, result) => {
        this.#results.delete(request)
        this.#results.set(request, result)
      },
      rolledBack: () => {
        if (this.#restores[node]) this.#run.saw('rollback detected')
        else this.#run.violated('only an older disk is reported as one', `node ${node}`)
      },
      saw: (counter) => this.#run.saw(counter),
    })
    return this.nodes[node]
  }

  checkNode(node: number): void {
    const { machine } = this.nodes[node]!
    if (this.#checked[node] === machine.digest()) return
    this.#checked[node] = machine.digest()
    const page = machine.list('set', 'set', { prefix: UNIQUE, after: '', limit: Number.POSITIVE_INFINITY })
    const present = new Set(page.records.map(({ key }) => key))
    this.#elements[node] ??= new Map()
    const elements = this.#elements[node]
    for (const element of present) {
      if (elements.get(element) === false)
        this.#run.violated('a deleted element never comes back', `${element} at node ${node}`)
      elements.set(element, true)
    }
    for (const element of elements.keys()) if (!present.has(element)) elements.set(element, false)
  }

  checkAll(): void {
    if (this.nodes.some(({ machine }) => machine.state.purged.length > 0)) this.#run.saw('tombstone purged')
  }

  /** A member that stays away keeps the others from purging, and so does the lost sender of an interrupted transfer. */
  isSettled(staysAway: (node: number) => boolean): boolean {
    this.#staysAway = staysAway
    const present = this.nodes.filter((_, node) => !staysAway(node))
    return present.every((one) => {
      const { vector, tombstones } = one.machine.state
      const hasPurged = [...tombstones].every((entry) => !includesAll(vector, [entry, ...entry.context]))
      return (
        (hasPurged || present.length < this.nodes.length) &&
        present.every((other) => includesAll(vector, other.machine.state.vector)) &&
        contentOf(one) === contentOf(present[0]!)
      )
    })
  }

  checkCalls(calls: readonly Call<ApTypes>[]): void {
    const first = this.nodes.find((_, node) => !this.#staysAway(node))
    const { state } = first!.machine
    const counted = joined(state.vector, state.siblings('counter', 'counter', ''))
    /** Elements whose deletion was lost with its server, fully or after it had reached some replica. */
    const uncertain = new Set<string>()
    if ((state.set('map', 'map')?.discardedWrites ?? 0) > 0) this.#run.saw('write discarded')
    const replaced = this.#replacedWrites(calls)
    let total = 0
    const expected = new Map<string, boolean>()
    for (const [request, { node, operation, outcome }] of calls.entries()) {
      const result = this.#results.get(request)
      if (result === undefined || operation.f !== 'update') continue
      const isReplaced = replaced.has(request)
      const hasSpread = !isReplaced && includesAll(state.vector, result.dots)
      // Only the loss of the accepting server's disk may lose an acknowledged write.
      if (!hasSpread && outcome === 'executed' && !this.#staysAway(node) && !this.#restores[node])
        this.#run.violated('an acknowledged write reaches every replica', `request ${request}`)
      const { crdt, key, value } = operation
      if (!hasSpread) uncertain.add(key)
      if (crdt === 'counter' && !isReplaced && includesAll(counted, result.dots)) total += Number(value)
      else if (hasSpread && crdt === 'set' && key.startsWith(UNIQUE)) {
        if (value !== '' && !expected.has(key)) expected.set(key, true)
        else if (value === '' && result.value === 1) expected.set(key, false)
      }
    }
    if (first!.count('counter') !== total)
      this.#run.violated('a counter is the sum of its increments', `${first!.count('counter')}, not ${total}`)
    for (const [element, isPresent] of expected)
      if (
        (first!.valueAt('set', element) !== undefined) !== isPresent &&
        !(isPresent && uncertain.has(element))
      )
        this.#run.violated('a set has the elements that were added and not deleted', element)
  }

  /** The writes whose dot a later one got. That is safe only if they were lost with a disk before any replica had them. */
  #replacedWrites(calls: readonly Call<ApTypes>[]): Set<number> {
    const owners = new Map<string, number>()
    const replaced = new Set<number>()
    for (const [request, { dots, value }] of this.#results) {
      const { operation } = calls[request]!
      // The deletion of an absent key has no dot of its own.
      if (operation.f === 'update' && operation.value === '' && value === 0) continue
      const dot = JSON.stringify(dots)
      if (owners.has(dot)) replaced.add(owners.get(dot)!)
      owners.set(dot, request)
    }
    return replaced
  }
}

function contentOf(node: ApNode): string {
  const range = { prefix: '', after: '', limit: Number.POSITIVE_INFINITY }
  const lists = (['set', 'map'] as const).map((crdt) => node.machine.list(crdt, crdt, range).records)
  return JSON.stringify([node.count('counter'), node.valueAt('register', ''), lists])
}

/** The servers' AP data sets and their anti-entropy. */
export const apDataModel: Model<ApTypes> = {
  name: 'data-ap',
  about: 'AP counters, sets, registers and maps: anti-entropy, purging of tombstones, restores',
  nodes: [2, 3, 5],
  tickMs: 130,
  timeoutMs: 1_000,
  chaosMs: 10_000,
  recoveryMs: 20_000,
  messageTypes: ['Heartbeat', 'Delta', 'DeltaAck'],
  spare: () => 1,
  profiles: {
    'lost-disks': {
      about: 'swarm, plus restarts on wiped disks and on older copies, under the same member id',
      faults: [...SURVIVABLE, 'wiped-disk', 'old-disk'],
      demands: 'progress',
    },
  },
  counters: ['tombstone purged', 'transfer in parts', 'write discarded'],
  settings: (random) => ({
    snapshotAfter: pick(random, [7, 40, 1_000]),
    partBytes: pick(random, [1_000, 3_000, 100_000]),
  }),
  operation: randomOperation,
  probe: { f: 'count', crdt: 'counter' },
  begin: (run) => new ApCluster(run),
}

function randomOperation(random: RandomSource, number: number): ApOperation {
  const update = { f: 'update', value: pick(random, [`${number}`, `${number}`, '']) } as const
  return pick<ApOperation>(random, [
    { f: 'update', crdt: 'counter', key: '', value: String(below(random, 2_000) - 500) },
    { f: 'update', crdt: 'set', key: `${UNIQUE}${number}`, value: 'true' },
    { f: 'update', crdt: 'set', key: `${UNIQUE}${number}`, value: 'true' },
    { f: 'update', crdt: 'set', key: `${UNIQUE}${number - below(random, 10)}`, value: '' },
    { f: 'update', crdt: 'set', key: `${UNIQUE}${below(random, number + 1)}`, value: '' },
    { ...update, crdt: 'set', key: pick(random, HOT_KEYS) },
    { ...update, crdt: 'map', key: pick(random, HOT_KEYS) },
    { ...update, crdt: 'register', key: '' },
  ])
}
