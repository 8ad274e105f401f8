import { Command, CommanderError } from 'commander'
import { isFenbuError, withoutCredentials } from '../../platform/base/index.ts'
import { PACKAGE_VERSION } from '../../platform/installation/index.ts'
import { useDefaultLogger } from '../../platform/telemetry/index.ts'
import { EXIT, type ExitCode, ExitWith } from './exit.ts'
import { printMessage } from './output/output.ts'
import { VERBS } from './verbs.ts'

const EXAMPLES = `
Examples:
  fenbu server                                               start a server on 127.0.0.1:7430
  fenbu mq queues                                            list its queues
  fenbu services --url fenbu://localhost                     list the registered instances
  fenbu describe order --url fenbu://localhost               list the methods of a service
  fenbu call order buy '"HHKB键盘"' --url fenbu://localhost  call a method
  fenbu rules set rules.json --url fenbu://localhost     change rate limits and timeouts at run time
  fenbu zk ls / --recursive --url fenbu://localhost      list all znodes

Exit codes: 0 success, 1 failure, 2 usage error.`

/** Error codes that count as usage errors. */
const USAGE_CODES =
  /^(OPTION_|CLI_ARGUMENT_|ENGINE_(URL_INVALID|SCHEME_UNKNOWN|NOT_AVAILABLE|WRONG_ROLE)|REGISTRY_URL_|HOST_ADDRESS_INVALID$)/

/** Runs one command line and resolves with its exit code. Data goes to stdout, everything else to stderr. */
export async function run(args: readonly string[]): Promise<ExitCode> {
  const program = new Command('fenbu')
    .description(
      'A toolkit for distributed systems: run a server, call services, and inspect queues and transactions.',
    )
    .version(PACKAGE_VERSION)
    .addHelpText('after', EXAMPLES)
    .showSuggestionAfterError()
    .configureHelp({ showGlobalOptions: true, subcommandTerm: (verb) => verb.name() })
  for (const verb of await verbsFor(args)) program.addCommand(verb)
  program.commandsGroup('Help:').helpCommand('help [command]', 'Show the options and examples of a command.')
  throwInsteadOfExiting(program, 'fenbu')
  let running: Command | undefined
  program.hook('preAction', (_program, verb) => {
    running = verb
  })

  // A command explains a refused login itself, so it needs no process warning about it.
  const releaseLogger = useDefaultLogger({ info() {}, warn() {}, error() {} })
  try {
    await program.parseAsync(args, { from: 'user' })
    return EXIT.OK
  } catch (error) {
    return await exitCodeOf(error, running?.opts())
  } finally {
    releaseLogger()
  }
}

/** Loads only the command that the first argument names, or all commands if help or a suggestion may be needed. */
async function verbsFor(args: readonly string[]): Promise<readonly Command[]> {
  const named = VERBS.filter(({ name }) => name === args[0])
  return await Promise.all((named.length > 0 ? named : VERBS).map(({ load }) => load()))
}

async function exitCodeOf(error: unknown, flags: object | undefined): Promise<ExitCode> {
  if (error instanceof ExitWith) return error.exitCode
  // Commander has already printed the error.
  if (error instanceof CommanderError) return error.exitCode === 0 ? EXIT.OK : EXIT.USAGE
  const { explain } = await import('./output/explain.ts')
  printMessage(...(await explain(error, flags)).split('\n'))
  return isFenbuError(error) && USAGE_CODES.test(error.code) ? EXIT.USAGE : EXIT.FAILED
}

/** Commands added with `addCommand` do not inherit these settings, so each one is configured. */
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
