import type { Cluster, Host, ModelNode, Run } from '../../simulator/index.ts'
import { Audit } from './audit.ts'
import { FILES, FilesDisk } from './files-disk.ts'
import { BROKER, type FilesTypes } from './files-types.ts'
import { Machine } from './machine.ts'
import { MachineNode } from './machine-node.ts'
import { QueueNode } from './queue-node.ts'

/** One run: machines, and perhaps a broker between them. */
export class FilesCluster implements Cluster<FilesTypes> {
  readonly #run: Run<FilesTypes>
  readonly #hasBroker: boolean
  readonly #audit = new Audit()
  readonly #machines = new Map<number, MachineNode>()
  readonly #down = new Set<number>()
  #queue: ReadonlySet<number> = new Set()

  constructor(run: Run<FilesTypes>, hasBroker: boolean) {
    this.#run = run
    this.#hasBroker = hasBroker
  }

  emptyDisk(): FilesDisk {
    return new FilesDisk()
  }

  start(host: Host<FilesTypes>, disk: FilesDisk): ModelNode<FilesTypes> {
    this.#down.delete(host.node)
    if (this.#hasBroker && host.node === BROKER) {
      this.#queue = disk.queue
      return new QueueNode(host, disk, this.#run)
    }
    this.#machines
      .get(host.node)
      ?.machine.files.slice(0, FILES)
      .forEach(({ tables, prepared }, file) => {
        const kept = disk.files[file]!
        if (kept.tables !== tables) this.#run.saw('unsynced commit lost')
        if (kept.prepared && kept.prepared !== prepared) this.#run.saw('prepared branch restored')
      })
    const node = new MachineNode(new Machine(host, disk, this.#run, this.#audit), this.#hasBroker)
    this.#machines.set(host.node, node)
    return node
  }

  stopped(node: number): void {
    this.#down.add(node)
  }

  checkNode(): void {}

  checkAll(): void {}

  isSettled(): boolean {
    return (
      this.#down.size + this.#queue.size === 0 && [...this.#machines.values()].every((node) => node.isSettled)
    )
  }

  checkCalls(): void {
    const files = [...this.#machines.values()].flatMap(({ machine }) => machine.files)
    if (this.isSettled()) this.#audit.check(files, this.#run)
  }
}
