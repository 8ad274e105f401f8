import { type ModelNode, pick } from '../../simulator/index.ts'
import { PROCESSES } from './files-disk.ts'
import type { Envelope, FilesTypes, SaleBatch } from './files-types.ts'
import type { Machine } from './machine.ts'
import { ShopProcess } from './shop-process.ts'

/** A machine whose processes share files. A crash of the node models a power cut. */
export class MachineNode implements ModelNode<FilesTypes> {
  readonly machine: Machine
  readonly #hasBroker: boolean
  readonly #processes: ShopProcess[]

  constructor(machine: Machine, hasBroker: boolean) {
    this.machine = machine
    this.#hasBroker = hasBroker
    this.#processes = Array.from(
      { length: PROCESSES },
      (_, number) => new ShopProcess(machine, number, hasBroker),
    )
  }

  get isSettled(): boolean {
    const { machine } = this
    return (
      machine.files.every(
        ({ prepared, tables }, file) => !prepared && tables.outbox.length === 0 && !machine.isLocked(file),
      ) && this.#processes.every(({ coordinator }) => coordinator?.isFinished)
    )
  }

  tick(): void {
    this.machine.writeBack()
    this.#processes.forEach((shop, number) => {
      if (shop.lifetime.isDead) {
        this.machine.run.saw('process died')
        this.#processes[number] = new ShopProcess(this.machine, number, this.#hasBroker)
      } else if (!shop.lifetime.isFrozen) shop.tick()
    })
  }

  receive(_from: number, envelope: Envelope): void {
    if (envelope.type === 'confirm')
      for (const { lifetime, outbox } of this.#processes) lifetime.take(() => outbox!.confirmed(envelope.id))
    else {
      const shop = pick(this.machine.random, this.#processes)
      shop.lifetime.take(() => shop.handle(envelope))
    }
  }

  written(): void {
    this.machine.written()
  }

  request(request: number, { sales, trouble }: SaleBatch): void {
    if (trouble) this.#processes[trouble.process]!.lifetime.inject(trouble)
    let left = sales.length
    const ended = (isCommitted: boolean): void => {
      if (!isCommitted || --left === 0)
        this.machine.host.answer(request, isCommitted ? 'executed' : 'unknown')
    }
    for (const sale of sales) {
      const shop = this.#processes[sale.process]!
      shop.lifetime.take(() => shop.sell(sale, ended))
    }
  }
}
