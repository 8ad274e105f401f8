import type { Call, Cluster, Host, ModelNode, Run } from '../../simulator/index.ts'
import { Effects } from './effects.ts'
import { LogNode } from './log-node.ts'
import { ProcessNode } from './process-node.ts'
import { SagaDisk } from './saga-disk.ts'
import type { SagaTypes } from './saga-types.ts'

/** One run: node 0 is the database with the log, the others are processes. */
export class SagaCluster implements Cluster<SagaTypes> {
  readonly #run: Run<SagaTypes>
  readonly #effects: Effects
  /** Counts the starts of each node. */
  readonly #incarnations: number[] = []
  #log: SagaDisk | undefined

  constructor(run: Run<SagaTypes>) {
    this.#run = run
    this.#effects = new Effects((...violation) => run.violated(...violation))
  }

  emptyDisk(): SagaDisk {
    return new SagaDisk()
  }

  start(host: Host<SagaTypes>, disk: SagaDisk): ModelNode<SagaTypes> {
    const { node } = host
    const run = this.#run
    const incarnation = (this.#incarnations[node] ?? 0) + 1
    this.#incarnations[node] = incarnation
    disk.watcher = (unit) => {
      if (!('question' in unit)) this.#effects.written(unit)
      else if (unit.question.type === 'decide' || unit.question.type === 'postpone') {
        const { gid } = unit.question.type === 'decide' ? unit.question : unit.question.saga
        const decision = disk.decisionOf(gid)
        if (decision) this.#effects.decided(gid, decision)
      }
    }
    if (node === 0) {
      this.#log = disk
      return new LogNode(host, disk, incarnation)
    }
    const { hasConfirm } = run.settings
    const saw = (counter: string): void => run.saw(counter)
    return new ProcessNode(host, disk, { incarnation, providers: run.nodes - 1, hasConfirm, saw })
  }

  checkNode(): void {}

  checkAll(): void {}

  isSettled(): boolean {
    return this.#log?.isFinished === true
  }

  checkCalls(calls: readonly Call<SagaTypes>[]): void {
    for (const { outcome, value } of calls) {
      const decision = typeof value === 'string' ? this.#effects.decisionOf(value) : undefined
      if (outcome === 'executed' && decision !== 'confirm')
        this.#run.violated('clients get the logged decision', `${value}: executed, ${decision}`)
      if (outcome === 'not-executed' && decision === 'confirm')
        this.#run.violated('clients get the logged decision', `${value}: not executed, ${decision}`)
    }
    if (this.isSettled()) this.#effects.checkEnd(this.#run.settings.hasConfirm)
  }
}
