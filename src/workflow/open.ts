import {
  checkFunction,
  checkKnownOptions,
  invalidOption,
  shown,
  subscribed,
  withReloadAdvice,
} from '../platform/base/index.ts'
import { isContract, type WorkflowContract } from './contract.ts'
import { parseCron, timetableOf } from './cron.ts'
import { runsOf, triggerOf, workflowOf } from './handles.ts'
import {
  checkName,
  concurrencyOf,
  type DefineOptions,
  drainTimeOf,
  type HandleOptions,
  onAbortOf,
  perKeyOf,
  perSecondOf,
  resolveRetry,
  resolveScheduleOptions,
  versionOf,
  type WorkflowsOptions,
} from './options.ts'
import { Runtime } from './runtime.ts'
import type { WorkflowFunction } from './worker/running-function.ts'
import type { Workflows } from './workflows.ts'

const DEFINE_OPTIONS = ['retry', 'concurrency', 'perKey', 'perSecond', 'onAbort']

/**
 * Opens durable workflows and schedules on a client of Prisma, Drizzle, TypeORM, Kysely, Knex or Sequelize, or on a plain driver.
 * Their state is in one table of that database. Once a workflow is defined, the process stays alive until `close`.
 *
 * ```ts
 * const workflows = await openWorkflows(pool)
 * const welcome = workflows.define('welcome', async (flow, address: string) => {
 *   await flow.sleep('first day', 86_400_000)
 *   await flow.step('send tips', () => sendTips(address))
 * })
 * await welcome.start(user.id, user.address)
 * ```
 *
 * Fails with `OPTION_INVALID` for any other client, `ENGINE_TABLE_MISSING` or `TX_UNAVAILABLE`.
 */
export async function openWorkflows<Client extends object>(
  client: Client,
  options: WorkflowsOptions = {},
): Promise<Workflows<Client>> {
  return workflowsOf(await Runtime.open('openWorkflows', client, options))
}

/** @internal */
export function workflowsOf<Client>(runtime: Runtime): Workflows<Client> {
  const { settings, store, scheduler, worker, monitor } = runtime

  /** By version and name, for `continueWith` to another version. */
  const contracts = new Map<string, WorkflowContract>()

  function define(
    target: string | WorkflowContract,
    run: WorkflowFunction,
    options: DefineOptions = {},
  ): object {
    const { where, name, version, contract } = identityOf('define', target, options, DEFINE_OPTIONS)
    checkFunction(where, 'run', run)
    runtime.define(where, {
      name,
      version,
      run,
      contractOf: (wanted) => contracts.get(`${wanted} ${name}`),
      retry: resolveRetry(where, options.retry),
      hasRetryOption: options.retry !== undefined,
      concurrency: concurrencyOf(where, options),
      perKey: perKeyOf(where, options),
      perSecond: perSecondOf(where, options),
      onAbort: onAbortOf(where, options),
    })
    if (contract) contracts.set(`${version} ${name}`, contract)
    return workflowOf(runtime, name, version, contract)
  }

  function handle(target: string | WorkflowContract, options: HandleOptions = {}): object {
    const { name, version, contract } = identityOf('handle', target, options, [])
    const workflow = workflowOf(runtime, name, version, contract)
    return contract ? workflow : { ...workflow, trigger: triggerOf(runtime, name, options.version) }
  }

  return {
    define: define as Workflows<Client>['define'],
    handle: handle as Workflows<Client>['handle'],

    schedule(name, cron, job, options = {}) {
      const where = `workflows.schedule(${shown(name)})`
      checkName(where, name)
      checkFunction(where, 'job', job)
      if (scheduler.names.includes(name))
        throw invalidOption(
          where,
          'name',
          name,
          withReloadAdvice('one that has no schedule yet; keep an earlier version with define()'),
        )

      const { retentionMs } = settings
      const { timeZone, timeoutMs, ...resolved } = resolveScheduleOptions(where, options, retentionMs)
      const next = parseCron(where, cron, timeZone, store.clock.nowMs())

      // A job such as `() => sendReport()` returns whatever its last call does, which need not be storable.
      const run: WorkflowFunction = async (flow, tick) =>
        void (await subscribed((job as WorkflowFunction)(flow, tick)))
      runtime.define(
        where,
        {
          name,
          version: resolved.version,
          run,
          retry: resolveRetry(where, options.retry),
          hasRetryOption: options.retry !== undefined,
          concurrency: concurrencyOf(where, options),
          timeoutMs,
          nextTick: next,
        },
        { ...resolved, name, retentionMs, next, timeoutMs, timetable: timetableOf(cron, timeZone) },
      )
      return { ...runsOf(runtime, name), trigger: triggerOf(runtime, name, undefined) }
    },

    get problems() {
      return runtime.problems
    },
    metrics: () => runtime.metrics.families(monitor, worker.running, runtime.problems.length),
    // Other arguments are ignored, because `close` may be a listener, as in `process.on('SIGTERM', workflows.close)`.
    close: async (options) => runtime.close(drainTimeOf('workflows.close', options, settings.drainTimeoutMs)),
    [Symbol.asyncDispose]: () => runtime.close(),
  }
}

/** Checks the first argument and the names of the options. A contract has its own version. */
function identityOf(
  method: string,
  target: string | WorkflowContract,
  options: HandleOptions,
  known: readonly string[],
): {
  readonly where: string
  readonly name: string
  readonly version: number
  readonly contract: WorkflowContract | undefined
} {
  const contract = isContract(target) ? target : undefined
  const name = contract ? contract.name : (target as string)
  const where = `workflows.${method}(${shown(name)})`
  checkName(where, name)
  checkKnownOptions(where, options, ['version', ...known])
  if (contract && options.version !== undefined)
    throw invalidOption(
      where,
      'version',
      options.version,
      'none beside a contract: give the version to defineWorkflow',
    )
  return { where, name, version: versionOf(where, contract ?? options), contract }
}
