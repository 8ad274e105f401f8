import { Command, CommanderError } from 'commander'
import { isFenbuError, withoutCredentials } from '../base/index.ts'
import { packageVersion } from '../installation/index.ts'
import { EXIT, type ExitCode, ExitWith } from './exit.ts'
import { printMessage } from './output.ts'
import { VERBS } from './verbs.ts'

const EXAMPLES = `
Examples:
  fenbu server                                                 a server on 127.0.0.1:7430, data in ./fenbu-data
  fenbu services --registry fenbu://localhost                  who provides what
  fenbu describe order --registry fenbu://localhost            its methods
  fenbu call order buy '"HHKB键盘"' --registry fenbu://localhost   call a method by its name
  fenbu rules set rules.json --coordination fenbu://localhost  limits, breakers and time-outs, changed while all runs
  fenbu zk ls / --recursive --coordination fenbu://localhost   the tree of nodes, here or on a ZooKeeper

Exit code: 0 done, 1 failed, 2 wrong command line.`

/** Errors that the command line itself is to blame for. */
const USAGE_CODES =
  /^(OPTION_|CLI_ARGUMENT_|ENGINE_(URL_INVALID|SCHEME_UNKNOWN|NOT_AVAILABLE|WRONG_ROLE)|REGISTRY_URL_|HOST_ADDRESS_INVALID$)/

/** Runs one command line; resolves with the exit code when it is done. Data goes to stdout, all else to stderr. */
export async function run(args: readonly string[]): Promise<ExitCode> {
  const program = new Command('fenbu')
    .description(
      'Distributed systems, batteries included: a server to start, services to look at and to call.',
    )
    .version(packageVersion())
    .addHelpText('after', EXAMPLES)
    .showSuggestionAfterError()
    .configureHelp({ showGlobalOptions: true })
  for (const verb of await verbsFor(args)) program.addCommand(verb)
  throwInsteadOfExiting(program, 'fenbu')
  try {
    await program.parseAsync(args, { from: 'user' })
    return EXIT.OK
  } catch (error) {
    return await exitCodeOf(error)
  }
}

/** The one that is named first, so that no other is loaded; all where help or a suggestion may be asked for. */
async function verbsFor(args: readonly string[]): Promise<readonly Command[]> {
  const named = VERBS.filter(({ name }) => name === args[0])
  return await Promise.all((named.length > 0 ? named : VERBS).map(({ load }) => load()))
}

async function exitCodeOf(error: unknown): Promise<ExitCode> {
  if (error instanceof ExitWith) return error.exitCode
  // Commander has said what is wrong.
  if (error instanceof CommanderError) return error.exitCode === 0 ? EXIT.OK : EXIT.USAGE
  const { explain } = await import('./explain.ts')
  printMessage(...(await explain(error)).split('\n'))
  return isFenbuError(error) && USAGE_CODES.test(error.code) ? EXIT.USAGE : EXIT.FAILED
}

/** Verbs are made before they are added, so that each has to be told. */
function throwInsteadOfExiting(command: Command, path: string): void {
  command.configureOutput({ outputError: printUsageError })
  command.exitOverride().showHelpAfterError(`See: ${path} --help`)
  for (const verb of command.commands) throwInsteadOfExiting(verb, `${path} ${verb.name()}`)
}

/** Commander quotes the argument that it refuses, which may be a URL with a password. */
function printUsageError(text: string): void {
  printMessage(
    ...text
      .replace(/[a-z][a-z0-9+.-]*:\/\/.*?(?='(?:[ .]|$)|$)/gim, withoutCredentials)
      .trimEnd()
      .split('\n'),
  )
}
