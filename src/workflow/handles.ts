// The objects that `define`, `schedule` and `handle` return.
import { checkKnownOptions, checkWaitOptions, shown, wholeNumberOption } from '../platform/base/index.ts'
import { cancelled, type Run, type RunKey, signalled, workflowError } from './core/index.ts'
import { checkName, idOf, signalKeyOf } from './options.ts'
import type { Runtime } from './runtime.ts'
import { startsOf } from './starts.ts'
import { statusOf } from './status.ts'
import { request } from './store/database.ts'
import { storedTickSettings, triggerTick } from './trigger.ts'
import { encode, isEqual } from './values.ts'
import { checkNotInTransaction } from './worker/transactions.ts'
import type { RunId, ScheduledJob, Workflow, WorkflowRuns } from './workflows.ts'

type Change = (run: Run, nowMs: number) => Run

export function workflowOf<Input, Result, Client>(
  runtime: Runtime,
  name: string,
  version: number,
): Workflow<Input, Result, Client> {
  return { ...runsOf(runtime, name), ...startsOf(runtime, name, version), version }
}

export function runsOf<Result>(
  { store, worker, results, monitor }: Runtime,
  name: string,
): WorkflowRuns<Result> {
  function checkedKey(where: string, id: RunId): RunKey {
    checkNotInTransaction(where, store)
    return { name, id: idOf(where, id) }
  }

  return {
    name,

    async signal(id, signal, value, options = {}) {
      const where = `${name}.signal`
      checkKnownOptions(where, options, ['key'])
      const change = sending(where, signal, value, options.key)
      const key = checkedKey(where, id)
      worker.noteDue(await request(where, (deadline) => store.changeInTurn(key, change, deadline)))
    },

    async cancel(id) {
      const where = `${name}.cancel`
      const key = checkedKey(where, id)
      worker.noteDue(await request(where, (signal) => store.change(key, cancelled, signal)))
    },

    async restart(id) {
      const where = `${name}.restart`
      const key = checkedKey(where, id)
      worker.noteDue(await request(where, (signal) => store.restart(key, signal)))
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
export function sending(where: string, name: string, given: unknown, givenKey: unknown): Change {
  checkName(where, name)
  const key = signalKeyOf(where, givenKey)
  if (given === undefined) {
    const text = `${where}: the signal ${shown(name)} has no value, which its wait would take for a timeout: pass one, such as true`
    throw workflowError('WORKFLOW_VALUE_INVALID', text)
  }

  const value = encode(`the signal ${shown(name)}`, given)
  return (run, sentMs) => signalled(run, { name, key, value, sentMs }, isEqual)
}
