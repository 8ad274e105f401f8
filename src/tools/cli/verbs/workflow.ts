import { Command, InvalidArgumentError, Option } from 'commander'
import type { RunFilter } from '../../../workflow/internal.ts'
import { cliError } from '../errors.ts'
import { wholeNumber } from '../input/numbers.ts'
import { withTlsFlags } from '../input/tls.ts'

const STATES = [
  'stuck',
  'overdue',
  'unread',
  'queued',
  'perKey',
  'perSecond',
  'running',
  'waiting',
  'compensating',
  'completed',
  'failed',
  'cancelled',
  'skipped',
] as const satisfies readonly RunFilter['state'][]

const EXAMPLES = `
Examples:
  fenbu workflow list --url postgres://localhost/shop --state stuck
  fenbu workflow show A-17 --url postgres://localhost/shop
  fenbu workflow retry A-17 --url postgres://localhost/shop
  fenbu workflow restart A-17 --url postgres://localhost/shop
  fenbu workflow restart --workflow fulfil --state failed --url postgres://localhost/shop --yes
  fenbu workflow trigger report --url postgres://localhost/shop
  fenbu workflow cancel A-17 --url postgres://localhost/shop --yes
  fenbu workflow signal A-17 paid '{"cents":1999}' --url postgres://localhost/shop
  fenbu workflow resolve A-17 --url postgres://localhost/shop      only show the repair, and the command that records it

These commands change only the stored run; the workers of the application execute it.`

const reads = () => import('./workflow-reads.ts')
const changes = () => import('./workflow-changes.ts')

export function workflowCommand(): Command {
  return new Command('workflow')
    .description('Inspect and repair the runs of workflows and schedules.')
    .addHelpText('after', EXAMPLES)
    .addCommand(
      subcommand(
        'list',
        'Count the unfinished runs of each version, and list runs, those with a problem first.',
      )
        .option('--workflow <name>', 'only this workflow or schedule')
        .addOption(
          new Option(
            '--state <state>',
            'list only the runs in this state, or those that wait for this limit',
          ).choices(STATES),
        )
        .option('--limit <count>', 'most runs to list', wholeNumber(1, 1_000), 50)
        .option('--json', 'print JSON')
        .action(async (flags) => (await reads()).list(flags)),
    )
    .addCommand(
      runCommand(
        'show',
        'Show the input, timeline, signals and problem of a run, and the commands that apply to it.',
      )
        .option('--json', 'print JSON')
        .action(async (id, flags) => (await reads()).show(id, flags)),
    )
    .addCommand(
      manyRunsCommand(
        'retry',
        'stuck',
        'End the backoff of a stuck run, so that a worker executes it at its next poll.',
      ).action(async (id, flags) => (await changes()).retry(id, flags)),
    )
    .addCommand(
      manyRunsCommand(
        'restart',
        'failed',
        'Continue a failed run at its failed operation, unless it has compensated anything. --state leaves out declared errors.',
      )
        .option(
          '--since <time>',
          'with --state: only the runs that have failed since then, such as 2030-01-31T08:00Z',
          instant,
        )
        .action(async (id, flags) => (await changes()).restart(id, flags)),
    )
    .addCommand(
      subcommand('trigger', 'Start a tick of a scheduled job now.')
        .argument('<schedule>', 'name of the schedule')
        .option(
          '--at <time>',
          'the time that the job gets, such as 2030-01-31T03:00+08:00; default: now',
          instant,
        )
        .option(
          '--job-version <number>',
          'the version of the job; default: that of its latest stored tick',
          wholeNumber(1, 2 ** 31 - 1),
        )
        .action(async (name, flags) => (await changes()).trigger(name, flags)),
    )
    .addCommand(
      runCommand('cancel', 'Cancel a run. A worker then runs its compensations.')
        .option('--yes', 'confirm the cancellation; without it, only show the run')
        .action(async (id, flags) => (await changes()).cancel(id, flags)),
    )
    .addCommand(
      runCommand('signal', 'Send a signal to a run. It accepts one value for each name and key.')
        .argument('<name>', 'name of the signal')
        .argument('<json>', 'value of the signal')
        .option('--key <key>', 'identifies one of several signals of this name')
        .action(async (id, name, json, flags) => (await changes()).sendSignal(id, name, json, flags)),
    )
    .addCommand(
      runCommand(
        'resolve',
        'Record that you have completed a stuck step, undone an operation, or handled unread signals by hand.',
      )
        .option('--result <json>', 'the result of the stuck step; default: undefined')
        .option('--repair <key>', 'the repair to record, as this command shows it without --yes')
        .option('--yes', 'confirm the repair of --repair; without it, only show the repair')
        .action(async (id, flags) => (await changes()).resolve(id, flags)),
    )
}

function subcommand(name: string, description: string): Command {
  const verb = new Command(name)
    .description(description)
    .requiredOption(
      '--url <url>',
      'the PostgreSQL, MySQL, MariaDB or SQLite database of the workflows',
      onlyUrl,
    )
    .option('--schema <name>', 'PostgreSQL: the schema of the table; default: that of the search_path')
    .addHelpText('after', EXAMPLES)
  return withTlsFlags(verb, 'verifies the database and enables TLS')
}

function runCommand(name: string, description: string): Command {
  return subcommand(name, description)
    .argument('<id>', 'id of the run')
    .option('--workflow <name>', 'the workflow or schedule; needed only if several have a run with this id')
}

function manyRunsCommand(name: string, state: string, description: string): Command {
  return subcommand(name, description)
    .argument('[id]', 'id of the run')
    .option(
      '--workflow <name>',
      'the workflow or schedule; needed with --state, or if several have a run with this id',
    )
    .addOption(
      new Option('--state <state>', 'instead of an id: all runs of --workflow in this state').choices([
        state,
      ]),
    )
    .option('--yes', 'confirm --state; without it, only list the runs')
}

/** `Date` would read a time without an offset in the zone of this machine, and 30 February as a day in March. */
function instant(text: string): Date {
  const day = /^(\d{4}-\d\d-\d\d)T[\d:.]+(?:Z|[+-]\d\d:\d\d)$/.exec(text)?.[1]
  const date = new Date(text)
  if (day && !Number.isNaN(date.getTime()) && new Date(day).toISOString().startsWith(day)) return date
  throw new InvalidArgumentError(
    'Expected a time with its offset, such as 2030-01-31T03:00Z or 2030-01-31T03:00+08:00.',
  )
}

/** `fenbu outbox` takes several databases, so a second one must not silently replace the first. */
function onlyUrl(url: string, earlier: string | undefined): string {
  if (earlier === undefined) return url
  throw cliError('CLI_ARGUMENT_INVALID', '--url is given twice; run the command once for each database')
}
