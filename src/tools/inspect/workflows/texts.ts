// The texts about a run that the command line and the console have in common.
import { describeError, stringifyExactJson } from '../../../platform/base/index.ts'
import { type CommandFlags, commandHint } from '../../../platform/base/internal.ts'
import type { RunError } from '../../../workflow/index.ts'
import type { RunAction, RunKey, RunSummary } from '../../../workflow/internal.ts'
import { commandUrlOf } from '../command-url.ts'
import type { DatabaseTarget } from '../transactions/index.ts'
import { readable } from '../values.ts'

/** Writes a bigint as its digits, bytes in base64, a Set as an array, and a Map as an object or else as an array of pairs. */
export function jsonOf(value: unknown, indent: number = 0): string {
  return stringifyExactJson(value, { replacer, indent })?.text ?? 'undefined'
}

export function errorText({ data, causes, ...error }: Partial<RunError>, lengthMax?: number): string {
  const text = describeError({ ...error, cause: causes ?? error.cause }, lengthMax)
  return data === undefined ? text : `${text} ${jsonOf(data)}`
}

/** True while a run waits for the end of the delay of its start. */
export function isDelayed({ state, delayedUntil, dueAt }: RunSummary): boolean {
  return state === 'waiting' && delayedUntil !== undefined && delayedUntil.getTime() === dueAt?.getTime()
}

/** The flags that name a database in a command, without its password. */
export function targetFlags({ url, dialect }: DatabaseTarget, schema: string | undefined): CommandFlags {
  return { url: commandUrlOf(url), schema: dialect === 'postgres' ? schema : undefined }
}

/** The placeholder for the value of a signal is not valid JSON, so the command sends nothing until it is replaced. */
export function commandOf({ name, id }: RunKey, action: RunAction, flags: CommandFlags): string {
  const operands = action.type === 'signal' ? [id, action.signal, 'JSON'] : [id]
  const confirmation = action.type === 'cancel' && { yes: true }
  return commandHint(`fenbu workflow ${action.type}`, operands, { workflow: name, ...flags, ...confirmation })
}

function replacer(this: unknown, key: string, value: unknown): unknown {
  // `toJSON` has already turned a Buffer into an object with an array of numbers.
  const original = (this as Readonly<Record<string, unknown>>)[key]
  if (original instanceof Uint8Array) return readable(key, original)

  // The console recognises a secret by the name of its field, which it would not find in a pair.
  if (value instanceof Map && [...value.keys()].every((each) => typeof each === 'string'))
    return Object.fromEntries(value)
  return typeof value === 'bigint' ? value : readable(key, value)
}
