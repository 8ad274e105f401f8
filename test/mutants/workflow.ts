import type { Mutant } from './mutant.ts'

const CORE = 'src/workflow/core'
const STORE = 'src/workflow/store'
const FAULTS = 'test/workflow/faults'
const SIMULATED = { tests: [`${FAULTS}/core.sim.long.test.ts`], title: 'each effect remains once' }
const REPEATS = [`${FAULTS}/repeated-steps.test.ts`]
const RACES = [`${FAULTS}/races.interop.test.ts`]
const STANDBY = {
  tests: [`${FAULTS}/deployments.interop.test.ts`],
  title: 'a failover to a synchronous standby',
}

export const WORKFLOW_MUTANTS: readonly Mutant[] = [
  {
    id: "workflow restarts a compensated run",
 file: `${CORE}/changes.ts`, find: "if (undone) return", replace: "if (undone && !outcome) return", why: "A refunded order would be shipped.", ...SIMULATED },
  {
    id: "workflow restarts a step with another key",
 file: `${CORE}/changes.ts`, find: "failures: undefined,", replace: "failures: undefined, number: last.number + 1,", why: "A failed attempt that has committed would take effect again.", tests: ['test/workflow/recovery.test.ts'], title: 'continues at the failed step' },
  {
    id: "workflow fails instead of becoming stuck",
 file: `${CORE}/effects.ts`, find: "becomesStuck && failures >= attempts", replace: "becomesStuck && failures > attempts", why: "A typo in the last step would refund every order.", ...SIMULATED },
  {
    id: "workflow gives up its slot without progress",
 file: `${CORE}/owned-run.ts`, find: "this.#hasProgressed && this.world", replace: "this.world", why: "Runs with a slow replay would pass their slots around for ever.", ...SIMULATED },
  {
    id: "workflow takes over right after an outage",
 file: `${CORE}/leases.ts`, find: "nowMs + this.#graceMs", replace: "nowMs", why: "A job would run beside itself although no process has died.", tests: ['test/workflow/worker.long.test.ts'], title: 'a live owner keeps its run' },
  {
    id: "workflow never takes over with rare polls",
 file: `${CORE}/leases.ts`, find: "this.#gapStartMs = this.#answeredMs", replace: "", why: "The run of a dead process would wait for ever.", tests: ['test/workflow/worker.long.test.ts'], title: 'a live owner keeps its run' },
  {
    id: "workflow transactions take the last connection",
 file: 'src/platform/base/admission/pool-admission.ts', find: "this.#lastConnectionUsers++", replace: "", why: "No lease could be renewed, and other processes would repeat live jobs.", tests: ['test/workflow/drivers.interop.test.ts'], title: 'leave its last connection' },
  {
    id: "workflow finds a run by plain conditions on PostgreSQL",
 file: `${STORE}/dialects.ts`, find: "withReturning(hasPostgresKey,", replace: "withReturning(hasPlainKey,", why: "After a vacuum, each lookup would read a whole index.", tests: ['test/workflow/rows-read.interop.test.ts'], title: 'postgres with stale' },
  {
    id: 'workflow compensates in forward order',
    file: `${CORE}/execution.ts`,
    find: 'effects.toReversed()',
    replace: 'effects',
    why: 'An operation would be undone while a later one still depends on it.',
    ...SIMULATED,
  },
  {
    id: 'workflow does not compensate a step without a result',
    file: `${CORE}/run.ts`,
    find: "return kind === 'step' ||",
    replace: "return (kind === 'step' && state !== 'running') ||",
    why: 'A run that is cancelled after a crash would keep the effect of its last step.',
    ...SIMULATED,
  },
  {
    id: 'workflow repeats a step without undoing it',
    file: `${CORE}/effects.ts`,
    find: "entry?.state === 'failed' || entry?.state === 'result-lost'",
    replace: "entry?.state === 'failed'",
    why: 'A guarded step whose reply was lost would take effect twice.',
    ...SIMULATED,
  },
  {
    id: 'workflow takes a commit without a reply for a rollback',
    file: `${CORE}/effects.ts`,
    find: 'if (write !== undefined) yield* run.renew()',
    replace: '',
    why: 'A committed transaction would be repeated, or reported as failed.',
    ...SIMULATED,
  },
  {
    id: 'workflow continues after a takeover',
    file: `${CORE}/owned-run.ts`,
    find: 'found.owner !== this.#run.owner',
    replace: 'found.owner === undefined',
    why: 'Two workers would execute one run, and each would take the writes of the other for its own.',
    ...SIMULATED,
  },
  {
    id: 'workflow overwrites a concurrent signal',
    file: `${CORE}/owned-run.ts`,
    find: '...this.record, signals, outcome }',
    replace: '...this.record, outcome }',
    why: 'An accepted payment would be neither read nor reported.',
    ...SIMULATED,
  },
  {
    id: 'workflow overwrites a concurrent cancellation',
    file: `${CORE}/owned-run.ts`,
    find: '...this.record, signals, outcome }',
    replace: '...this.record, signals }',
    why: 'A run would complete although cancel has resolved.',
    ...SIMULATED,
  },
  {
    id: 'workflow sees a timeout before it is stored',
    file: `${CORE}/waits.ts`,
    find: 'if (yield* run.tryStore(withEntry(run.record, index, ended))) ',
    replace: '',
    why: 'A payment would be accepted for an order that is being released.',
    ...SIMULATED,
  },
  {
    id: 'workflow is not woken by its signal',
    file: `${CORE}/changes.ts`,
    find: 'Math.min(run.dueMs, signal.sentMs)',
    replace: 'run.dueMs',
    why: 'A wait without a timeout would never end.',
    ...SIMULATED,
  },
  {
    id: 'workflow counts a lost result as progress',
    file: `${CORE}/effects.ts`,
    find: 'if (!isCounted) return run.amend',
    replace: 'if (!isCounted) return run.progress',
    why: 'A step that ends its process after each commit would do so for ever.',
    tests: REPEATS,
    title: 'ends its process after each commit',
  },
  {
    id: 'workflow row is written without a check of its stamp',
    file: `${STORE}/dialects.ts`,
    find: ` and stamp = \${parameters.of(expected)}`,
    replace: '',
    why: 'The owner would overwrite signals, cancellations and the work of its successor.',
    tests: RACES,
    title: 'rolls back a transaction',
  },
  {
    id: 'workflow transaction commits without its entry',
    file: 'src/workflow/worker/transactions.ts',
    find: "throw txError('TX_CONFLICT',",
    replace: "txError('TX_CONFLICT',",
    why: 'The transaction of a cancelled run would never be undone.',
    tests: RACES,
    title: 'rolls back a transaction',
  },
  {
    id: 'workflow transaction waits for its commit without a limit',
    file: 'src/workflow/worker/transactions.ts',
    find: 'writeOf(result), this.#leaseMs)',
    replace: 'writeOf(result))',
    why: 'After the loss of its machine, a run would stay locked until TCP keepalive ends the connection.',
    tests: [`${FAULTS}/lost-commit.interop.test.ts`],
    title: 'goes silent just before the commit',
    hangs: true,
  },
  {
    id: 'workflow claim does not count a takeover',
    file: `${STORE}/run-store.ts`,
    find: 'when owner is null then 0 else 1 end',
    replace: 'when owner is null then 0 else 0 end',
    why: 'A run that ends its process would never become stuck.',
    tests: RACES,
    title: 'the tenth takeover',
  },
  {
    id: 'workflow decides from a read on a standby',
    file: `${STORE}/run-store.ts`,
    find: ` \${this.#sql.lockOrSkip}`,
    replace: '',
    why: 'During a failover, a signal for a committed run would fail with WORKFLOW_NOT_FOUND.',
    ...STANDBY,
  },
  {
    id: 'workflow result trusts an absence on a standby',
    file: 'src/workflow/results.ts',
    find: '(await this.#store.read(key, signal)) === undefined',
    replace: 'true',
    why: 'During a failover, result would report a committed run as missing.',
    ...STANDBY,
  },
]
