import { jsonOf } from '../../outbox/internal.ts'
import type { AsyncContext } from '../../platform/async-context/index.ts'
import { shownError } from '../../platform/base/index.ts'
import type { Attempt } from '../../platform/step/index.ts'
import type { Revocation } from '../../sql/internal.ts'
import { currentContext, txError } from '../../sql/internal.ts'
import type { Decision, SagaStep } from '../core/index.ts'
import type { SagaLog } from '../log/saga-log.ts'
import type { LastAgent } from '../resource/last-agent.ts'
import type { ResourceManager } from '../resource/resource-manager.ts'
import type { TransactionContext } from '../run/context.ts'
import type { Actions } from './actions.ts'
import { type Pivot, PivotAgent, type Pivots } from './pivot.ts'
import type { Step } from './step.ts'

/** The steps of one transaction while its function runs. */
export class StepCalls {
  /**
   * Set if the log had no record of steps that need the decision. They are lost, unless a new lease owner has settled
   * them.
   */
  loss: Error | undefined
  /** The async context of the caller of `run`, in which the steps are settled. Undefined during recovery. */
  context: AsyncContext | undefined
  readonly #log: SagaLog
  readonly #pivots: Pivots
  #pivot: Pivot | undefined
  #agent: PivotAgent | undefined
  readonly #steps: SagaStep[] = []
  readonly #actions: Actions
  #revocation: Revocation | undefined
  #gid = ''
  /** Log writes run in order, because the first creates the saga. */
  #added: Promise<unknown> = Promise.resolve()
  #logged: readonly SagaStep[] = []
  #inFlight = 0
  /** The reason why the transaction cannot commit. */
  #failure: string | undefined

  constructor(log: SagaLog, actions: Actions, pivots: Pivots) {
    this.#pivots = pivots
    this.#log = log
    this.#actions = actions
  }

  /** Resolves when no log write is in flight. */
  get recorded(): Promise<unknown> {
    return this.#added
  }

  lend(revocation: Revocation): this {
    this.#revocation = revocation
    return this
  }

  begin(gid: string): void {
    this.#gid = gid
  }

  /** The steps without the pivot. Undefined if the log may hold others, and in a process that recovers them. */
  get logged(): readonly SagaStep[] | undefined {
    return this.#logged.length > 0 && this.#logged.length === this.#steps.length ? this.#logged : undefined
  }

  /** Undefined unless the log names this database as the pivot. */
  agentIn(database: string): LastAgent | undefined {
    if (this.#pivot?.database.name !== database) return undefined
    this.#agent ??= new PivotAgent(this.#pivots, this.#pivot)
    return this.#agent
  }

  /** See `PivotAgent.hasSent`. */
  get hasSentPivot(): boolean {
    return this.#agent?.hasSent === true
  }

  /** `database`: the most likely pivot. The first step logs it. */
  async call<Input, Result>(
    { name, functions, ...traits }: Step<Input, Result>,
    input: Input,
    database: ResourceManager | undefined,
    attempt: Attempt,
  ): Promise<Result> {
    const { joinable }: TransactionContext = currentContext()
    if (joinable?.transaction.gid === this.#gid) this.context = joinable.caller
    this.#inFlight++
    try {
      const text = jsonOf('tx.call', 'input', input, name)
      this.#checkNotRevoked()
      const number = this.#steps.length + 1
      if (number === 1) this.#pivot = database && this.#pivots.of(database)
      this.#steps.push({ number, name, input: text, hasConfirm: functions.confirm !== undefined, ...traits })
      await this.#add([...this.#steps])
      this.#checkNotRevoked()
      return await this.#actions.run(this.#gid, number, attempt, (call) =>
        functions.action(JSON.parse(text) as Input, call),
      )
    } catch (error) {
      this.#failure ??= `step ${name} failed: ${shownError(error)}`
      throw error
    } finally {
      this.#inFlight--
    }
  }

  /** Fails unless all actions have succeeded. */
  check(): void {
    if (this.#failure !== undefined) throw txError('TX_ABORTED', this.#failure)
    if (this.#inFlight > 0) throw txError('TX_ABORTED', 'the function ended before a step that it had called')
  }

  /**
   * Called if the log did not accept the decision. Only the first attempt knows the steps: a retry may find them
   * settled.
   */
  async detectLoss(decision: Decision, steps: readonly SagaStep[] = this.#logged): Promise<void> {
    const gid = this.#gid
    const unsettled = steps.filter(({ hasConfirm }) => hasConfirm || decision === 'cancel')
    if (unsettled.length === 0 || (await this.#log.decisionOf(gid)) !== undefined) return
    const end = decision === 'confirm' ? 'committed' : 'rolled back'
    const names = unsettled.map(({ name }) => name).join(', ')
    const flag = decision === 'confirm' ? '--commit-branch' : '--roll-back-branch'
    const how = unsettled.some(({ holdsLocks }) => holdsLocks)
      ? `, at a service with fenbu tx resolve ${flag}`
      : ''
    const text = `${gid} is ${end}, but the log has lost its steps (${names}): ${decision} them by hand${how}`
    this.loss = txError('TX_PART_FORGOTTEN', text)
  }

  #checkNotRevoked(): void {
    const error = this.#revocation?.()
    if (error) throw error
  }

  async #add(steps: readonly SagaStep[]): Promise<void> {
    const entries = this.#pivot ? [this.#pivot.step, ...steps] : steps
    const added = this.#added.then(() => this.#log.add(this.#gid, entries))
    this.#added = added.catch(() => {})
    if (!(await added)) throw txError('TX_OVER', `${this.#gid} was rolled back before this step began`)
    this.#logged = steps
  }
}
