import {
  checkFunction,
  checkKnownOptions,
  invalidOption,
  shown,
  subscribed,
  withReloadAdvice,
} from '../platform/base/index.ts'
import { parseCron, timetableOf } from './cron.ts'
import { runsOf, triggerOf, workflowOf } from './handles.ts'
import {
  checkName,
  concurrencyOf,
  drainTimeOf,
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
  return {
    define(name, run, options = {}) {
      const where = `workflows.define(${shown(name)})`
      checkName(where, name)
      checkFunction(where, 'run', run)
      checkKnownOptions(where, options, ['version', 'retry', 'concurrency', 'perKey', 'perSecond', 'onAbort'])

      const version = versionOf(where, options)
      runtime.define(where, {
        name,
        version,
        run: run as WorkflowFunction,
        retry: resolveRetry(where, options.retry),
        hasRetryOption: options.retry !== undefined,
        concurrency: concurrencyOf(where, options),
        perKey: perKeyOf(where, options),
        perSecond: perSecondOf(where, options),
        onAbort: onAbortOf(where, options),
      })
      return workflowOf(runtime, name, version)
    },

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

    handle(name, options = {}) {
      const where = `workflows.handle(${shown(name)})`
      checkName(where, name)
      checkKnownOptions(where, options, ['version'])
      return {
        ...workflowOf(runtime, name, versionOf(where, options)),
        trigger: triggerOf(runtime, name, options.version),
      }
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
