import type { ClusterState, Flight, PartFingerprints } from './cluster-state.ts'
import type { ExploredHost } from './explored-host.ts'
import type { ExploredDisk, ExploredModel } from './explored-model.ts'
import type { Renaming } from './explored-system.ts'
import { Fingerprint } from './fingerprint.ts'
import { renamingsOf } from './renamings.ts'

/** Computes a cluster state's fingerprint from the cached fingerprints of its parts. */
export class ClusterFingerprints {
  readonly #model: ExploredModel
  /** If nodes are interchangeable, the last renaming maps all nodes to one name. */
  readonly #renamings: readonly Renaming[]
  readonly #numbers: ReadonlyMap<Renaming, number>
  readonly #hosts: readonly ExploredHost[]
  /** Cached per disk object. A write replaces the object, and most steps write nothing. */
  readonly #disks = new WeakMap<ExploredDisk, PartFingerprints>()
  readonly #part = new Fingerprint()

  constructor(model: ExploredModel, hosts: readonly ExploredHost[]) {
    const { nodes, interchangeable } = model.exploration
    const all = renamingsOf(nodes)
    this.#model = model
    this.#hosts = hosts
    this.#renamings = interchangeable ? [...all, all[0]!.map(() => 0)] : [all[0]!]
    this.#numbers = new Map(this.#renamings.map((renaming, number) => [renaming, number]))
  }

  /** The renamings that sort the nodes by their name-independent fingerprints. Only ties are tried in every order. */
  renamings(state: ClusterState): readonly Renaming[] {
    if (this.#renamings.length === 1) return this.#renamings
    const nameless = this.#renamings.length - 1
    const hashes = state.nodes.map((_, node) => this.#ofNode(state, node, nameless)[0])
    return this.#renamings.filter(
      (renaming, number) =>
        number < nameless &&
        hashes.every((hash, a) => hashes.every((other, b) => hash >= other || renaming[a]! < renaming[b]!)),
    )
  }

  /** Creates an in-flight message with the fingerprint that identifies duplicates. */
  flight(from: number, to: number, message: Flight['message']): Flight {
    const flight: Flight = { from, to, message, fingerprints: [] }
    flight.fingerprints[0] = this.#takenOfFlight(flight, this.#renamings[0]!)
    return flight
  }

  addState(state: ClusterState, into: Fingerprint, renaming: Renaming): void {
    const { cluster, nodes, flights, calls, spent } = state
    const number = this.#numbers.get(renaming)!
    for (let index = 0; index < nodes.length; index++) {
      const node = renaming.indexOf(index)
      const [low, high] = this.#ofNode(state, node, number)
      into.number(low)
      into.number(high)
      into.number(nodes[node]!.isHalted ? 1 : 0)
    }
    this.#addFlights(flights, number, into)
    cluster.fingerprint(into, renaming)
    for (const { askedAt, answeredAt, outcome, value } of calls) {
      into.number(askedAt)
      into.number(answeredAt === Number.POSITIVE_INFINITY ? -1 : answeredAt)
      into.text(outcome)
      into.value(value)
    }
    into.number(spent.waits)
    into.number(spent.crashes)
    into.number(spent.copies)
    into.number(spent.breaks)
  }

  /** Sums the fingerprints, since send order matters at most within one link. */
  #addFlights(flights: readonly Flight[], number: number, into: Fingerprint): void {
    const keepsOrder = this.#model.transport === 'connections'
    let sumLow = 0
    let sumHigh = 0
    for (const [index, flight] of flights.entries()) {
      flight.fingerprints[number] ??= this.#takenOfFlight(flight, this.#renamings[number]!)
      const [low, high] = flight.fingerprints[number]
      const rank = keepsOrder ? rankOf(flights, index) : 0
      sumLow = (sumLow + Math.imul(low, 2 * rank + 1)) | 0
      sumHigh = (sumHigh + Math.imul(high, 2 * rank + 1)) | 0
    }
    into.number(flights.length)
    into.number(sumLow)
    into.number(sumHigh)
  }

  #takenOfFlight({ from, to, message }: Flight, renaming: Renaming): Halves {
    this.#part.reset()
    this.#part.number(renaming[from]!)
    this.#part.number(renaming[to]!)
    this.#addData(message, renaming)
    return this.#taken()
  }

  #ofNode({ cluster, nodes }: ClusterState, node: number, number: number): Halves {
    const { fingerprints, disk, writes, monotonicMs } = nodes[node]!
    const known = fingerprints[number]
    if (known !== undefined) return known
    const renaming = this.#renamings[number]!
    const [diskLow, diskHigh] = this.#ofDisk(disk, number)
    // Nodes fingerprint times relative to their own clocks.
    this.#hosts[node]!.monotonicMs = monotonicMs
    this.#part.reset()
    cluster.fingerprintNode(node, this.#part, renaming)
    this.#part.number(diskLow)
    this.#part.number(diskHigh)
    for (const { unit, held } of writes) {
      this.#addData(unit, renaming)
      for (const { to, message } of held) {
        this.#part.number(renaming[to]!)
        this.#addData(message, renaming)
      }
    }
    const taken = this.#taken()
    fingerprints[number] = taken
    return taken
  }

  #ofDisk(disk: ExploredDisk, number: number): Halves {
    const fingerprints = this.#disks.get(disk) ?? []
    if (fingerprints.length === 0) this.#disks.set(disk, fingerprints)
    const known = fingerprints[number]
    if (known !== undefined) return known
    this.#part.reset()
    disk.fingerprint(this.#part, this.#renamings[number]!)
    const taken = this.#taken()
    fingerprints[number] = taken
    return taken
  }

  #addData(data: unknown, renaming: Renaming): void {
    if (this.#model.fingerprintData) this.#model.fingerprintData(data, this.#part, renaming)
    else this.#part.value(data)
  }

  /** Signed, so that JavaScript engines store the halves unboxed. */
  #taken(): Halves {
    return [this.#part.low | 0, this.#part.high | 0]
  }
}

type Halves = readonly [low: number, high: number]

/** Number of earlier in-flight messages on the same link. */
function rankOf(flights: readonly Flight[], index: number): number {
  const { from, to } = flights[index]!
  let rank = 0
  for (let i = 0; i < index; i++) if (flights[i]!.from === from && flights[i]!.to === to) rank++
  return rank
}
