import { existsSync } from 'node:fs'
import { type Command, InvalidArgumentError, type Option } from 'commander'
import { shown } from '../../../platform/base/index.ts'
import { cliError } from '../errors.ts'
import { withHome } from './paths.ts'

const FILE_FLAG = 'config'
/** The value of `FENBU_SERVER_PORT` that Kubernetes sets in every pod once a Service is named `fenbu-server`. */
const SERVICE_LINK = /^(?:tcp|udp|sctp):\/\//
const PATH_ARGUMENT = /<(?:file|folder)>/
const KEY_FILE_OPTION = /^tls-|-secret-file$/
/** Without one of these options, a server encrypts less or admits more. */
const PROTECTING_OPTION = /^tls-|-secret-file$|users$|^definitions$|^require-auth$|^cluster-certificate-name$/

export interface SettingSources {
  /** For each flag whose value came from a variable or from the file of `--config`, its name there. */
  readonly sources?: ReadonlyMap<string, string>
}

/**
 * Lets a command also take its options from the environment (`--tls-cert` as `FENBU_SERVER_TLS_CERT`) and from the JSON
 * file of `--config` (`"tls-cert"`). The command line overrides the environment, which overrides the file.
 */
export function withSettings(verb: Command): Command {
  return verb.option(
    `--${FILE_FLAG} <file>`,
    `JSON file with these options, such as {"port": 7430}; environment variables such as ${variableOf(verb, 'port')} override it`,
  )
}

/** Merges the options of the command line, the environment and the file. Throws `CLI_ARGUMENT_INVALID`. */
export async function mergedOptions<Flags extends object>(verb: Command): Promise<Flags> {
  const file = (verb.getOptionValue(FILE_FLAG) as string | undefined) ?? environmentValue(verb, FILE_FLAG)
  if (file === undefined) refuseEmptyVariable(verb, FILE_FLAG)
  const fromFile = file === undefined ? {} : await readSettings(withHome(file), verb)
  const sources = new Map<string, string>()
  for (const option of verb.options) {
    const name = option.name()
    const key = option.attributeName()
    if (name === FILE_FLAG) continue
    if (verb.getOptionValueSource(key) !== 'cli') {
      const text = environmentValue(verb, name)
      const value =
        text === undefined
          ? givenValue(option, fromFile[name], `${name} in ${file}`)
          : givenValue(option, text, variableOf(verb, name))
      if (value !== undefined) {
        verb.setOptionValueWithSource(key, value, 'config')
        sources.set(
          `--${name}`,
          text === undefined ? `--${FILE_FLAG} ${file}: ${name}` : variableOf(verb, name),
        )
      }
    }
    const merged: unknown = verb.getOptionValue(key)
    if (merged === undefined && PROTECTING_OPTION.test(name)) refuseEmptyVariable(verb, name)
    if (typeof merged === 'string' && PATH_ARGUMENT.test(option.flags))
      verb.setOptionValue(key, withHome(merged))
  }
  return { ...verb.opts<Flags>(), sources }
}

/** The name of a flag as the user wrote it: the flag itself, a variable, or a key of the configuration file. */
export function nameOf({ sources }: SettingSources, flag: string): string {
  return sources?.get(flag) ?? flag
}

/** A template such as `${CA_FILE}` with a missing value must not turn a protection off. */
function refuseEmptyVariable(verb: Command, option: string): void {
  const variable = variableOf(verb, option)
  if (process.env[variable]?.trim() !== '') return
  throw cliError(
    'CLI_ARGUMENT_INVALID',
    `${variable} is empty; give it a value, or unset it to run fenbu ${verb.name()} without --${option}`,
  )
}

function variableOf(verb: Command, option: string): string {
  return `FENBU_${verb.name()}_${option}`.toUpperCase().replaceAll('-', '_')
}

/** An empty variable counts as unset, because templates such as `${PORT}` produce one. */
function environmentValue(verb: Command, option: string): string | undefined {
  const text = process.env[variableOf(verb, option)]?.trim()
  return !text || (option === 'port' && SERVICE_LINK.test(text)) ? undefined : text
}

async function readSettings(file: string, verb: Command): Promise<Readonly<Record<string, unknown>>> {
  const { readJsonFile } = await import('./json-file.ts')
  const settings = await readJsonFile(`--${FILE_FLAG}`, file)
  const known = verb.options.map((option) => option.name()).filter((name) => name !== FILE_FLAG)
  const isObject = typeof settings === 'object' && settings !== null && !Array.isArray(settings)
  const unknown = isObject
    ? Object.keys(settings as object).find((name) => !known.includes(name))
    : 'a value that is not an object'
  if (unknown !== undefined)
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      `${file}: ${unknown} is not a known option; valid options are ${known.join(', ')}`,
    )
  return settings as Readonly<Record<string, unknown>>
}

/** Parses an option's value. A list is an array or a comma-separated string; a switch is true or false. */
function givenValue(option: Option, given: unknown, where: string): unknown {
  const invalid = (reason: string, cause?: unknown): Error =>
    cliError('CLI_ARGUMENT_INVALID', `${where} is ${shownSetting(given)}${reason}`, { cause })
  const isPath = PATH_ARGUMENT.test(option.flags)
  if (given === null && isPath && existsSync('null'))
    throw invalid(', which is ambiguous because ./null exists; write "./null" to use it, or remove the key')
  if (given === undefined || given === null) return undefined
  // The value is not shown: an object here is often a list of users with their passwords.
  if ([given].flat().some((item) => typeof item === 'object'))
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      `${where} contains an object; expected a value as for ${option.flags}`,
    )
  // Nor here: a list may be the lines of a private key.
  if (KEY_FILE_OPTION.test(option.name()) && [given].flat().length > 1)
    throw cliError('CLI_ARGUMENT_INVALID', `${where} is a list; expected a value as for ${option.flags}`)
  const text = String(given)
  if (option.isBoolean()) {
    if (!/^(?:true|false|1|0)$/i.test(text)) throw invalid('; expected true or false')
    return /^(?:true|1)$/i.test(text) ? true : undefined
  }
  if (typeof given === 'boolean' || (isPath && (text === '' || [given].flat().length > 1)))
    throw invalid(`; expected a value as for ${option.flags}`)
  try {
    return option.parseArg ? option.parseArg(text, undefined) : text
  } catch (cause) {
    if (!(cause instanceof InvalidArgumentError)) throw cause
    throw invalid(`. ${cause.message}`, cause)
  }
}

function shownSetting(given: unknown): string {
  return Array.isArray(given) ? `[${given.map(shownSetting).join(',')}]` : shown(given)
}
