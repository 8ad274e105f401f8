import type { Run, Write } from '../../../src/workflow/core/index.ts'
import { between, chance } from '../../simulator/index.ts'
import type { Process } from './process.ts'
import type { Claim } from './statements.ts'

/** Longest time for which writes gather, in ms. */
const GATHER_MS = 4

/** It gets undefined if no reply has arrived in time. */
type OnReply = (rows: readonly Run[] | undefined) => void

/** The group commit of one process: its writes and a claim share a transaction, and with it a delay, a loss or a crash. */
export class Batches {
  readonly #process: Process
  #writes: { readonly write: Write; readonly onReply: OnReply }[] = []
  #claim: { readonly claim: Claim; readonly onReply: OnReply } | undefined

  constructor(worker: Process) {
    this.#process = worker
  }

  write(write: Write, onReply: OnReply): void {
    const { host, random } = this.#process
    if (this.#writes.push({ write, onReply }) === 1)
      host.after(between(random, 0, GATHER_MS), () => this.#send())
  }

  claim(claim: Claim, onReply: OnReply): void {
    if (this.#writes.length === 0 || this.#claim) this.#process.connections.query(claim, onReply)
    else this.#claim = { claim, onReply }
  }

  #send(): void {
    const { connections, random, simulation } = this.#process
    const queued = this.#writes
    const claiming = this.#claim
    this.#writes = []
    this.#claim = undefined

    const lockedShare = queued.length > 1 ? simulation.settings.failing : 0
    const writes = queued.map(({ write }) => ({ ...write, isLocked: chance(random, lockedShare) }))
    if (writes.length > 1) simulation.saw('writes batched')
    if (writes.some(({ isLocked }) => isLocked)) simulation.saw('locked row left out')
    if (claiming) simulation.saw('claim in a batch')

    connections.query({ type: 'batch', writes, claim: claiming?.claim }, (rows) => {
      for (const { write, onReply } of queued) onReply(rows?.filter(({ stamp }) => stamp === write.run.stamp))
      claiming?.onReply(rows?.filter(({ stamp }) => stamp === claiming.claim.token))
    })
  }
}
