import type { Call, ExploredCluster, Fingerprint, Host, Run } from '../../simulator/index.ts'
import { RegisterDisk } from './register-disk.ts'
import { RegisterNode } from './register-node.ts'
import type { Register } from './register-types.ts'

/** The nodes of one run, with their invariants. */
export class RegisterCluster implements ExploredCluster<Register> {
  readonly #run: Run<Register>
  readonly #nodes: RegisterNode[]
  readonly #disks: RegisterDisk[]

  constructor(run: Run<Register>, nodes: RegisterNode[] = [], disks: RegisterDisk[] = []) {
    this.#run = run
    this.#nodes = nodes
    this.#disks = disks
  }

  copy(): RegisterCluster {
    return new RegisterCluster(this.#run, [...this.#nodes], [...this.#disks])
  }

  resume(node: number, disk: RegisterDisk): RegisterNode {
    this.#disks[node] = disk
    this.#nodes[node] = this.#nodes[node]!.copy()
    return this.#nodes[node]
  }

  fingerprintNode(node: number, into: Fingerprint): void {
    this.#nodes[node]!.fingerprint(into)
  }

  fingerprint(): void {}

  emptyDisk(): RegisterDisk {
    return new RegisterDisk()
  }

  start(host: Host<Register>, disk: RegisterDisk): RegisterNode {
    if (host.node === 0 && this.#nodes[0]) this.#run.saw('primary restarted')
    const node = new RegisterNode(host, disk.version, this.#run.settings.bug, this.#run.nodes)
    this.#nodes[host.node] = node
    this.#disks[host.node] = disk
    return node
  }

  /** Checks that a version which a backup acknowledged is on its disk. */
  checkNode(node: number): void {
    const { claimed } = this.#nodes[0]!
    if (node === 0) return
    const { version } = this.#disks[node]!
    if (version < (claimed[node] ?? 0))
      this.#run.violated('a backup has what it claimed', `node ${node}: ${claimed[node]}, has ${version}`)
  }

  checkAll(): void {
    if (this.#nodes.some(({ durable }) => durable < this.#nodes[0]!.durable)) this.#run.saw('backup behind')
  }

  isSettled(): boolean {
    return this.#nodes.every(({ durable }) => durable === this.#nodes[0]!.durable)
  }

  /** Checks that a later call never gets an older version, and that each write gets a new one. */
  checkCalls(calls: readonly Call<Register>[]): void {
    const answered = calls.filter(({ outcome }) => outcome === 'executed')
    for (const earlier of answered)
      for (const later of answered) {
        if (earlier.answeredAt > later.askedAt) continue
        const [before, after] = [earlier.value as number, later.value as number]
        if (after < before || (after === before && later.operation === 'write'))
          this.#run.violated('what was answered stays', `${before}, later ${after}`)
      }
  }
}
