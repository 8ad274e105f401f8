// The objects that `define`, `schedule` and `handle` return.
import {
  checkKnownOptions,
  checkWaitOptions,
  oneOfOption,
  shown,
  wholeNumberOption,
} from '../platform/base/index.ts'
import { signalSchemaOf, validated, type WorkflowContract } from './contract.ts'
import { cancelled, type Run, type RunKey, signalled, workflowError } from './core/index.ts'
import { checkName, idOf, signalKeyOf } from './options.ts'
import { digestOf, isSameValue } from './repeats.ts'
import { summaryOf } from './run-report.ts'
import type { Runtime } from './runtime.ts'
import { startsOf } from './starts.ts'
import { RUN_STATES, type RunStatus, statusOf } from './status.ts'
import { request } from './store/database.ts'
import { countByState, pageOfRows } from './store/listing.ts'
import { storedTickSettings, triggerTick } from './trigger.ts'
import { encode } from './values.ts'
import { watchRun } from './watch.ts'
import { checkNotInTransaction } from './worker/transactions.ts'
import type { RunId, ScheduledJob, Workflow, WorkflowRuns } from './workflows.ts'

type Change = (run: Run, nowMs: number) => Run

/** The default and the largest `limit` of `list`. */
const LISTED = 100
const LISTED_MAX = 1_000

export function workflowOf<Input, Result, Client>(
  runtime: Runtime,
  name: string,
  version: number,
  contract?: WorkflowContract,
): Workflow<Input, Result, Client> {
  return {
    ...runsOf(runtime, name, contract),
    ...startsOf(runtime, name, version, contract),
    ...(contract && { contract }),
    version,
  }
}

export function runsOf<Result>(
  runtime: Runtime,
  name: string,
  contract?: WorkflowContract,
): WorkflowRuns<Result> {
  const { store, worker, results, monitor } = runtime

  function noteChange(run: Run): void {
    worker.noteDue(run)
    results.changed(run)
  }

  function checkedKey(where: string, id: RunId): RunKey {
    checkNotInTransaction(where, store)
    return { name, id: idOf(where, id) }
  }

  return {
    name,

    async signal(id, signal, value, options = {}) {
      const where = `${name}.signal`
      checkKnownOptions(where, options, ['key'])
      const key = checkedKey(where, id)
      const what = `${where}: the signal ${shown(signal)}`
      const digest = contract && digestOf(value)
      const output = contract ? await validated(what, signalSchemaOf(where, contract, signal), value) : value
      if (contract && output === undefined) {
        const text = `${what} is undefined after its schema, which its wait would take for a timeout: declare it with a value, such as z.literal(true), and pass that`
        throw workflowError('WORKFLOW_VALUE_INVALID', text)
      }

      const change = sending(where, signal, output, options.key, digest)
      noteChange(await request(where, (deadline) => store.changeInTurn(key, change, deadline)))
    },

    async cancel(id) {
      const where = `${name}.cancel`
      const key = checkedKey(where, id)
      noteChange(await request(where, (signal) => store.change(key, cancelled, signal)))
    },

    async restart(id) {
      const where = `${name}.restart`
      const key = checkedKey(where, id)
      noteChange(await request(where, (signal) => store.restart(key, signal)))
      monitor.checkWithin(0)
    },

    async result(id, options = {}) {
      const where = `${name}.result`
      checkWaitOptions(where, options)
      const timeoutMs = wholeNumberOption(where, 'timeoutMs', options.timeoutMs, Number.POSITIVE_INFINITY, 1)
      return (await results.wait(checkedKey(where, id), timeoutMs, options.signal)) as Result
    },

    async status(id) {
      const where = `${name}.status`
      const key = checkedKey(where, id)
      const run = await request(where, (signal) => store.find(key, signal))
      return run && statusOf(run, store.clock.nowMs())
    },

    watch(id, options = {}) {
      const where = `${name}.watch`
      checkKnownOptions(where, options, ['signal'])
      return watchRun(runtime, checkedKey(where, id), options.signal) as AsyncIterableIterator<
        RunStatus<Result>
      >
    },

    async list(options = {}) {
      const where = `${name}.list`
      checkKnownOptions(where, options, ['state', 'after', 'limit'])
      checkNotInTransaction(where, store)
      const state =
        options.state === undefined
          ? undefined
          : oneOfOption(where, 'state', options.state, 'queued', RUN_STATES)
      const after = { name, id: options.after === undefined ? '' : idOf(where, options.after, 'after') }
      const limit = wholeNumberOption(where, 'limit', options.limit, LISTED, 1, LISTED_MAX)

      const { rows, next } = await request(where, (signal) =>
        pageOfRows(store.database, after, state, limit, signal),
      )

      // A run may have left the state between two statements.
      const runs = rows.map((row) => summaryOf(row, store.clock.nowMs()))
      return {
        runs: runs.filter((run) => state === undefined || [state, 'unreadable'].includes(run.state)),
        next,
      }
    },

    async counts() {
      const where = `${name}.counts`
      checkNotInTransaction(where, store)
      return request(where, (signal) => countByState(store.database, name, signal))
    },
  }
}

/** Without `version`, a tick gets that of this process's schedule, or else of the latest stored tick. */
export function triggerOf(
  { store, worker, scheduler }: Runtime,
  name: string,
  version: number | undefined,
): ScheduledJob['trigger'] {
  const where = `${name}.trigger`
  return async (options = {}) => {
    checkKnownOptions(where, options, ['at'])
    checkNotInTransaction(where, store)

    const run = await request(where, async (signal) => {
      const settings =
        scheduler.tickSettingsOf(name) ?? (await storedTickSettings(store.database, name, version, signal))
      return triggerTick(store, { ...settings, version: version ?? settings.version }, options.at, signal)
    })
    worker.noteDue(run)
    return run.id
  }
}

/** Checks a signal, and returns the change that adds it to a run. */
export function sending(
  where: string,
  name: string,
  given: unknown,
  givenKey: unknown,
  digest?: string,
): Change {
  checkName(where, name)
  const key = signalKeyOf(where, givenKey)
  if (given === undefined) {
    const text = `${where}: the signal ${shown(name)} has no value, which its wait would take for a timeout: pass one, such as true`
    throw workflowError('WORKFLOW_VALUE_INVALID', text)
  }

  const value = encode(`the signal ${shown(name)}`, given)
  return (run, sentMs) => signalled(run, { name, key, value, digest, sentMs }, isSameValue)
}
