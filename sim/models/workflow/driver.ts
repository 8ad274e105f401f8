import { assert, unreachable } from '../../../src/platform/base/index.ts'
import {
  type Attempt,
  type Call,
  type Command,
  execute,
  type FailureReason,
  hasRelatives,
  OwnedRun,
  type Request,
  type Run,
  type RunKey,
  type Settlement,
  type WorkerWorld,
  type Write,
} from '../../../src/workflow/core/index.ts'
import { between, chance } from '../../simulator/index.ts'
import type { Batches } from './batches.ts'
import type { Process } from './process.ts'
import { EVENT, eventsReceived, nextRequest, type Script, scriptOf } from './script.ts'
import type { Effect } from './statements.ts'
import { LEASE_MS } from './workflow-types.ts'

/** The share of calls in which the application's code is slow enough for a renewal. */
const SLOW_SHARE = 0.05
/** The share of a parent's writes to a child that get each fault. They are too rare for the rate of other writes. */
const CHILD_FAULT_SHARE = 0.15

/** Executes one claimed run with the production core, and carries out its commands on the simulated network. */
export class Driver {
  readonly #worker: Process
  readonly #batches: Batches
  readonly #world: WorkerWorld
  readonly #id: string
  readonly #uid: string
  readonly #script: Script
  readonly #execution: ReturnType<typeof execute>
  readonly #settlements: Settlement[] = []
  /** The work that was started last. */
  #work: { result?: Request | Attempt } = {}
  /** The `await` command that has no reply yet. */
  #awaiting: Command | undefined
  #hasCrashed = false

  /** With `givenBackAtMs`, it only releases the run with that due time. */
  constructor(worker: Process, batches: Batches, claimed: Run, world: WorkerWorld, givenBackAtMs?: number) {
    this.#batches = batches
    this.#worker = worker
    this.#world = world
    this.#id = claimed.id
    this.#uid = claimed.record.uid
    this.#script = scriptOf(claimed)
    const owned = new OwnedRun(claimed, world)
    this.#execution = givenBackAtMs === undefined ? execute(owned) : owned.release(givenBackAtMs)
  }

  /** Passes the reply to the last command to the core, and carries out the next one. */
  advance(reply?: unknown): void {
    const { host, connections } = this.#worker
    if (this.#hasCrashed || !host.reaches()) return
    this.#awaiting = undefined

    const command = this.#execution.next(reply).value
    switch (command.type) {
      case 'write':
        this.#write(command, undefined, (isWritten) => this.advance(isWritten === true))
        break
      case 'read':
        connections.read(this.#id, (run) => this.advance(run))
        break
      case 'read-children':
        this.#readAll(command.keys, (children) => this.advance(children))
        break
      case 'check-ancestors':
        this.#readAll(command.keys, (runs) =>
          this.advance(runs.some((run) => run?.record.outcome?.type === 'cancelled')),
        )
        break
      case 'change-child':
        this.#changeChild(command)
        break
      case 'resume':
        if (command.settlement) this.#settle(command.settlement)
        this.#startWork((end) => end(nextRequest(this.#script, this.#settlements)))
        break
      case 'call':
        if (command.step.operation === 'action' && chance(this.#worker.random, 0.5))
          command.progress.report(connections.token())
        this.#startWork((end) => this.#call(command, end))
        break
      case 'await':
        this.#awaiting = command
        if (this.#work.result) this.advance(this.#work.result)
        else host.after(command.timeoutMs, () => this.#awaiting === command && this.advance())
        break
      case 'transact':
        this.#runApplication(() => this.#transact(command))
        break
      case 'sleep':
        host.after(command.delayMs, () => this.advance())
        break
      case 'stop':
        break
      default:
        unreachable(command)
    }
  }

  #readAll([key, ...others]: readonly RunKey[], then: (found: readonly (Run | undefined)[]) => void): void {
    if (key === undefined) then([])
    else this.#worker.connections.read(key.id, (run) => this.#readAll(others, (rest) => then([run, ...rest])))
  }

  #changeChild(command: Extract<Command, { type: 'change-child' }>): void {
    const { connections, simulation } = this.#worker
    connections.read(command.key.id, (found) => {
      assert(found !== undefined, 'a child commits with the entry of its parent')
      const changed = command.change(found, connections.nowMs())
      if (changed === found) return this.advance(found)

      const run = { ...changed, stamp: connections.token() }
      simulation.saw(run.record.outcome === found.record.outcome ? 'child awaited' : 'child cancelled')
      this.#write({ run, expected: found.stamp }, undefined, (isWritten) =>
        isWritten ? this.advance(run) : this.#changeChild(command),
      )
    })
  }

  #settle(settlement: Settlement): void {
    const operation = this.#script.operations[this.#settlements.length]
    this.#settlements.push(settlement)
    const { ledger } = this.#worker
    if (operation && 'scripts' in operation)
      ledger.families.settled(this.#uid, this.#settlements.length - 1, settlement)
    if (operation?.kind === 'clearDeadline') ledger.observed(this.#id, 'deadline cleared')
    if (operation?.kind !== 'wait') return

    if (operation.name === EVENT && 'value' in settlement && settlement.value)
      ledger.events.returned(this.#id, eventsReceived(this.#script, this.#settlements), settlement.value)
    if ('value' in settlement && settlement.value === this.#id) ledger.observed(this.#id, 'wait returned')
    else if (!operation.keepOpen) ledger.observed(this.#id, 'wait timed out')
  }

  #startWork(begin: (end: (result: Request | Attempt) => void) => void): void {
    const work = {}
    this.#work = work
    const end = (result: Request | Attempt): void => {
      // After a cancellation, the core no longer waits for the function.
      if (this.#work !== work) return
      this.#work.result = this.#orInterrupted(result)
      if (this.#awaiting) this.advance(this.#work.result)
    }
    this.#runApplication(() => begin(end))
    this.advance()
  }

  #runApplication(code: () => void): void {
    const { host, random } = this.#worker
    if (chance(random, SLOW_SHARE)) host.after(between(random, 0, LEASE_MS), code)
    else code()
  }

  #call(call: Call, end: (attempt: Attempt) => void): void {
    if (this.#isRefused(call)) {
      end(failed('final'))
      return
    }

    const { connections, subjectOf } = this.#worker
    const { gid, number, operation } = call.step
    const token = `${number} ${gid}`
    const effect = { id: this.#id, uid: this.#uid, index: call.index, operation, token: call.value ?? token }
    connections.call({ type: 'call', subject: subjectOf(token), op: operation, effect }, (verdict) => {
      const crashes = operation === 'action' && this.#script.operations[call.index]?.fault === 'crashes'
      if (verdict === 'do' && crashes) this.#hasCrashed = true
      else if (verdict === 'do' || verdict === 'skip') end({ type: 'succeeded', value: token })
      else end(failed(verdict === 'too late' ? 'duplicate' : 'transient'))
    })
  }

  #transact(call: Extract<Command, { type: 'transact' }>): void {
    const { connections, random, simulation } = this.#worker
    const isRefused = this.#isRefused(call)
    if (isRefused || chance(random, simulation.settings.failing)) {
      this.advance(failed(isRefused ? 'final' : 'transient'))
      return
    }

    this.#commit(call, call.value ?? connections.token())
  }

  /** After a conflict it tries once more, with the row that it has `found`. */
  #commit(call: Extract<Command, { type: 'transact' }>, token: string, found?: Run): void {
    const { connections, simulation } = this.#worker
    const write = call.commitOf(token, found)
    if (write === undefined) {
      this.advance(failed('conflict'))
      return
    }

    assert('run' in write, 'the results of the model are within the limits')
    if (found) simulation.saw('transaction merged')
    const effect = { id: this.#id, uid: this.#uid, index: call.index, operation: call.step.operation, token }
    this.#write(write, effect, (isWritten) => {
      if (isWritten === false && !found)
        return connections.read(this.#id, (run) => this.#commit(call, token, run))
      const failure = failed(isWritten === false ? 'conflict' : 'transient')
      this.advance(this.#orInterrupted(isWritten ? { type: 'succeeded', value: token } : failure))
    })
  }

  /** A stopping worker may interrupt work at any point, even after its effect has committed. */
  #orInterrupted(result: Request | Attempt): Request | Attempt {
    const { random, simulation } = this.#worker
    if (!this.#world.isStopping || chance(random, 0.5)) return result
    simulation.saw('work interrupted')
    return { type: 'interrupted' }
  }

  #isRefused({ index, step }: Call): boolean {
    const fault = this.#script.operations[index]?.fault
    return fault === (step.operation === 'action' ? 'refused' : 'compensation fails')
  }

  /** `then` gets undefined if no reply has arrived in time. */
  #write(write: Write, effect: Effect | undefined, then: (isWritten: boolean | undefined) => void): void {
    const { connections, coverage, host, random } = this.#worker
    const statement = {
      type: 'replace',
      run: write.run,
      expected: write.expected,
      children: write.children,
      ...(effect && { effect }),
    } as const
    const isBatched = write.run.id === this.#id && !effect && !hasRelatives(write)
    const isFaulty = (): boolean => write.run.id !== this.#id && chance(random, CHILD_FAULT_SHARE)
    const replied = (rows: readonly Run[] | undefined): void => {
      const isWritten = isFaulty() ? undefined : rows && rows.length > 0
      coverage.ended(write, isWritten)
      this.#mayInterrupt(write, () => then(isWritten))
    }

    this.#mayInterrupt(write, () => {
      coverage.sent(host.node, write)
      if (isFaulty()) replied(undefined)
      else if (isBatched) this.#batches.write({ run: write.run, expected: write.expected }, replied)
      else connections.query(statement, replied)
    })
  }

  /** The faults of a plan come at random times, and so seldom hit the rarer writes. */
  #mayInterrupt(write: Write, proceed: () => void): void {
    const { coverage, host, random, simulation } = this.#worker
    const share = write.run.id === this.#id ? simulation.settings.interrupted / 2 : CHILD_FAULT_SHARE
    if (!chance(random, share)) proceed()
    else if (chance(random, 0.5)) host.after(between(random, 0, 3 * LEASE_MS), proceed)
    else coverage.killedAt(write)
  }
}

function failed(reason: FailureReason): Attempt {
  return { type: 'failed', reason, error: { name: 'Error', message: reason } }
}
