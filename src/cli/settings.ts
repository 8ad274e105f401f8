import { readFileSync } from 'node:fs'
import { type Command, InvalidArgumentError, type Option } from 'commander'
import { cliError } from './errors.ts'

const FILE_FLAG = 'config'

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
export function mergedOptions<Flags extends object>(verb: Command): Flags {
  const file =
    (verb.getOptionValue(FILE_FLAG) as string | undefined) ?? process.env[variableOf(verb, FILE_FLAG)]
  const fromFile = file === undefined ? {} : readSettings(file, verb)
  for (const option of verb.options) {
    const name = option.name()
    const key = option.attributeName()
    if (name === FILE_FLAG || verb.getOptionValueSource(key) === 'cli') continue
    const variable = variableOf(verb, name)
    const text = process.env[variable]
    const value =
      text === undefined
        ? givenValue(option, fromFile[name], `${name} in ${file}`)
        : givenValue(option, text, variable)
    if (value !== undefined) verb.setOptionValueWithSource(key, value, 'config')
  }
  return verb.opts<Flags>()
}

function variableOf(verb: Command, option: string): string {
  return `FENBU_${verb.name()}_${option}`.toUpperCase().replaceAll('-', '_')
}

function readSettings(file: string, verb: Command): Readonly<Record<string, unknown>> {
  let settings: unknown
  try {
    settings = JSON.parse(readFileSync(file, 'utf8'))
  } catch (cause) {
    throw cliError('CLI_ARGUMENT_INVALID', `--${FILE_FLAG} ${file} cannot be read as JSON`, { cause })
  }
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
  if (given === undefined) return undefined
  const text = String(given)
  if (option.isBoolean()) {
    if (text !== 'true' && text !== 'false')
      throw cliError('CLI_ARGUMENT_INVALID', `${where} is ${JSON.stringify(given)}; expected true or false`)
    return text === 'true' ? true : undefined
  }
  try {
    return option.parseArg ? option.parseArg(text, undefined) : text
  } catch (cause) {
    if (!(cause instanceof InvalidArgumentError)) throw cause
    throw cliError('CLI_ARGUMENT_INVALID', `${where} is ${JSON.stringify(given)}. ${cause.message}`, {
      cause,
    })
  }
}
