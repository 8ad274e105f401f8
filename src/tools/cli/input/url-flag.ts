import { type Command, Option } from 'commander'
import { cliError } from '../errors.ts'

export interface UrlFlag {
  /** Help text: the role of the server, with an example. */
  readonly about: string
  /** True if `--registry` is accepted in place of `--url`. */
  readonly isRegistry?: boolean
  /** True if the command can run without an address. */
  readonly isOptional?: boolean
  /** Returns the URL to use if none is given, or undefined if the flag is required now. */
  readonly fallback?: () => string | undefined
  /** Collects the values of a flag that may be repeated. */
  readonly repeated?: boolean
}

/** Adds `--url`, by which every command names its server. The action finds the value of `--registry` in `url` too. */
export function withUrlFlag(verb: Command, flag: UrlFlag): Command {
  const { about, isRegistry, isOptional, fallback, repeated } = flag
  const option = new Option('--url <url>', isRegistry ? `${about} (alias: --registry)` : about)
  if (repeated) option.argParser((value, before: readonly string[] = []) => [...before, value])
  verb.addOption(option)
  if (isRegistry) verb.addOption(new Option('--registry <url>').hideHelp())

  return verb.hook('preAction', () => {
    const given: unknown = oneUrl(verb.getOptionValue('url'), '--registry', verb.getOptionValue('registry'))
    const url = given ?? fallback?.()
    if (url === undefined && !isOptional) verb.error("error: required option '--url <url>' not specified")
    verb.setOptionValueWithSource('url', url, given === undefined ? 'default' : 'cli')
  })
}

/** Returns `--url`, or else the value of its other spelling. Throws `CLI_ARGUMENT_INVALID` if they differ. */
export function oneUrl<Value>(
  url: Value | undefined,
  otherName: string,
  other: Value | undefined,
): Value | undefined {
  // The values are not shown, because they may hold passwords.
  if (url !== undefined && other !== undefined && JSON.stringify(url) !== JSON.stringify(other))
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      `--url and ${otherName} both name the server, with different values; give only one`,
    )
  return url ?? other
}
