// `fenbu workflow retry`, `restart`, `trigger`, `cancel`, `signal` and `resolve`.
import { parseExactJson, shown, TIMER_MS_MAX } from '../../../platform/base/index.ts'
import { type RepairReport, runLabel, workflowError } from '../../../workflow/internal.ts'
import { commandOf, errorText, jsonOf } from '../../inspect/workflows/index.ts'
import { type WorkflowFlags, withRun, withWorkflows } from '../clients/with-workflows.ts'
import { cliError } from '../errors.ts'
import { print } from '../output/output.ts'
import { printRun } from './workflow-reads.ts'

interface ConfirmedFlags extends WorkflowFlags {
  readonly yes?: true
}

interface ResolveFlags extends ConfirmedFlags {
  readonly result?: string
  readonly repair?: string
}

interface ManyRunsFlags extends ConfirmedFlags {
  readonly state?: 'failed' | 'stuck'
  readonly since?: Date
}

interface TriggerFlags extends WorkflowFlags {
  readonly at?: Date
  readonly jobVersion?: number
}

export function retry(id: string | undefined, flags: ManyRunsFlags): Promise<void> {
  if (id === undefined) return continueAll('retried', flags)
  checkOneRun(flags)
  return withRun(id, flags, async (key, { operator, signal }) => {
    const state = await operator.retry(key, signal)
    print(`Ended the backoff of ${runLabel(key)}. Its state is now ${state}.`)
  })
}

export function restart(id: string | undefined, flags: ManyRunsFlags): Promise<void> {
  if (id === undefined) return continueAll('restarted', flags)
  checkOneRun(flags)
  return withRun(id, flags, async (key, { operator, signal }) => {
    const state = await operator.restart(key, signal)
    print(`Restarted ${runLabel(key)}. Its state is now ${state}.`)
  })
}

export function trigger(name: string, flags: TriggerFlags): Promise<void> {
  return withWorkflows(flags, async ({ operator, signal }) => {
    const run = await operator.trigger(name, { at: flags.at, version: flags.jobVersion }, signal)
    print(`The tick is ${runLabel(run)}, version ${run.version}. Its state is ${run.state}.`)
  })
}

export function cancel(id: string, flags: ConfirmedFlags): Promise<void> {
  return withRun(id, flags, async (key, { operator, signal }) => {
    if (!flags.yes) {
      printRun(await operator.previewCancel(key, signal))
      throw cliError(
        'CLI_ARGUMENT_INVALID',
        `nothing was cancelled; add --yes to cancel ${runLabel(key)} for good, and to have its compensations run`,
      )
    }
    const state = await operator.cancel(key, signal)
    print(`Cancelled ${runLabel(key)}. Its state is now ${state}.`)
  })
}

export function sendSignal(
  id: string,
  name: string,
  json: string,
  flags: WorkflowFlags & { readonly key?: string },
): Promise<void> {
  const value = parseValue('the value of the signal', json)
  return withRun(id, flags, async (key, { operator, signal }) => {
    const state = await operator.sendSignal(key, { name, value, key: flags.key }, signal)
    print(`Sent the signal ${shown(name)} to ${runLabel(key)}. Its state is now ${state}.`)
  })
}

/**
 * `--yes` alone is not enough. Workers keep retrying a stuck run, so between the preview and the confirmation it may become stuck
 * at another operation, which the operator has not repaired.
 */
export function resolve(id: string, flags: ResolveFlags): Promise<void> {
  const result = flags.result === undefined ? undefined : parseValue('--result', flags.result)
  const describe = ({ type, text }: RepairReport): string =>
    type === 'step' ? `${text}, with the result ${jsonOf(result)}` : text

  return withRun(id, flags, async (key, { operator, signal, connection }) => {
    if (flags.yes && flags.repair !== undefined) {
      const { repair, state } = await operator.resolve(key, flags.repair, result, signal)
      print(`Recorded for ${runLabel(key)} that ${describe(repair)}. Its state is now ${state}.`)
      return
    }

    const repair = await operator.previewResolve(key, result, signal)
    const confirmation = { ...connection, result: flags.result, repair: repair.key, yes: true }
    print(
      `This would record for ${runLabel(key)} that ${describe(repair)}.`,
      'When you have done that work, confirm it, with your login added to the URL if it needs one:',
      `  ${commandOf(key, { type: 'resolve' }, confirmation)}`,
    )
    throw cliError('CLI_ARGUMENT_INVALID', `nothing was recorded; confirm with --repair ${repair.key} --yes`)
  })
}

function checkOneRun({ state, since }: ManyRunsFlags): void {
  if (state || since)
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      `${state ? '--state' : '--since'} selects many runs; leave out either it or the id`,
    )
}

/** The command as a whole has no time limit, because a bad deploy may have left any number of runs. */
function continueAll(verb: 'retried' | 'restarted', flags: ManyRunsFlags): Promise<void> {
  const { workflow, state, since, yes } = flags
  if (workflow === undefined || state === undefined)
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      'no run is selected; give the id of one, or both --workflow and --state',
    )

  return withWorkflows(
    flags,
    async ({ operator, signal }) => {
      if (!(await operator.names(signal)).includes(workflow))
        throw workflowError('WORKFLOW_NOT_FOUND', `${shown(workflow)} has no runs; see fenbu workflow list`)

      const done = yes ? verb : `would be ${verb}`
      let accepted = 0
      let refused = 0
      for await (const { run, refusal } of operator.continueAll({
        workflow,
        state,
        since,
        isPreview: !yes,
      })) {
        if (refusal === undefined) accepted++
        else refused++
        print(refusal ?? `${shown(run.id)} ${done} (${errorText(run.problem ?? run.error ?? {})})`)
      }

      print(`${accepted} ${done}, ${refused} refused.`)
      if (!yes) throw cliError('CLI_ARGUMENT_INVALID', `nothing was ${verb}; add --yes to confirm`)
      if (refused > 0)
        throw workflowError(
          state === 'failed' ? 'WORKFLOW_NOT_RESTARTABLE' : 'WORKFLOW_NOT_STUCK',
          `${refused} of ${accepted + refused} runs were not ${verb}; the output has the reasons`,
        )
    },
    TIMER_MS_MAX,
  )
}

function parseValue(what: string, json: string): unknown {
  try {
    return parseExactJson(json, 'exact')
  } catch (cause) {
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      `${what} is not JSON: ${shown(json)}; a string needs two pairs of quotes, '"like this"'`,
      { cause },
    )
  }
}
