import { type Command, Option } from 'commander'
import { cliError } from '../errors.ts'

export interface UrlFlag {
  /** Help text: the role of the server, with an example. */
  readonly about: string
  /** Older flags with the same meaning, without dashes. If several are given, the first one counts. */
  readonly aliases: readonly string[]
  /** True if the command can run without an address. */
  readonly isOptional?: boolean
  /** Returns the URL to use if none is given, or undefined if the flag is required now. */
  readonly fallback?: () => string | undefined
  /** Collects the values of a flag that may be repeated. */
  readonly repeated?: boolean
}

/** Adds `--url`, by which every command names its server. The action finds the value of an alias in `url` too. */
export function withUrlFlag(verb: Command, flag: UrlFlag): Command {
  const { about, aliases, isOptional, fallback, repeated } = flag
  const option = (name: string, description?: string): Option => {
    const made = new Option(`--${name} <url>`, description)
    return repeated ? made.argParser((value, before: readonly string[] = []) => [...before, value]) : made
  }
  const also = aliases.map((alias) => `--${alias}`).join(' or ')
  verb.addOption(option('url', `${about} (alias: ${also})`))
  for (const alias of aliases) verb.addOption(option(alias).hideHelp())
  return verb.hook('preAction', () => {
    const given: unknown = verb.getOptionValue('url')
    const named = aliases
      .map((alias) => oneUrl(given, `--${alias}`, verb.getOptionValue(alias)))
      .find((value) => value !== undefined)
    const url = named ?? fallback?.()
    if (url === undefined && !isOptional)
      verb.error(`error: required option '--url <url>' (or ${also}) not specified`)
    verb.setOptionValue('url', url)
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
