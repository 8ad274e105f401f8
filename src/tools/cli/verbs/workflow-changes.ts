// `fenbu workflow retry`, `cancel`, `signal` and `resolve`.
import { parseExactJson, shown } from '../../../platform/base/index.ts'
import { type RepairReport, runLabel } from '../../../workflow/internal.ts'
import { commandOf, jsonOf } from '../../inspect/workflows/index.ts'
import { cliError } from '../errors.ts'
import { print } from '../output.ts'
import { type WorkflowFlags, withRun } from '../with-workflows.ts'
import { printRun } from './workflow-reads.ts'

interface ConfirmedFlags extends WorkflowFlags {
  readonly yes?: true
}

interface ResolveFlags extends ConfirmedFlags {
  readonly result?: string
  readonly repair?: string
}

export function retry(id: string, flags: WorkflowFlags): Promise<void> {
  return withRun(id, flags, async (key, { operator, signal }) => {
    const state = await operator.retry(key, signal)
    print(`Ended the backoff of ${runLabel(key)}. Its state is now ${state}.`)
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

export function sendSignal(id: string, name: string, json: string, flags: WorkflowFlags): Promise<void> {
  const value = parseValue('the value of the signal', json)
  return withRun(id, flags, async (key, { operator, signal }) => {
    const state = await operator.sendSignal(key, name, value, signal)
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
