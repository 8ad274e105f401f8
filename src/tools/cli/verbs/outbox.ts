import { Command } from 'commander'
import type { WaitingEvent } from '../../../outbox/internal.ts'
import { retryEvents } from '../../inspect/transactions/index.ts'
import type { NamedOutbox } from '../clients/with-outboxes.ts'
import { cliError } from '../errors.ts'
import { type TlsFlags, withTlsFlags } from '../input/tls.ts'
import { withUrlFlag } from '../input/url-flag.ts'
import { print, printJson, printMessage, saveJsonLine } from '../output/output.ts'
import { type PageFlags, printNextPage, selectPage, withPageFlags } from '../output/paging.ts'
import { printTable } from '../output/table.ts'

interface Flags extends TlsFlags {
  readonly url: readonly string[]
  readonly schema?: string
  readonly topic?: string
  readonly destination?: string
  readonly failed?: true
  readonly json?: true
  readonly yes?: true
}

/** The events of one database that the arguments select. */
interface Selection extends NamedOutbox {
  readonly selected: readonly WaitingEvent[]
}

const COLUMNS = [
  'MESSAGE ID',
  'DATABASE',
  'TOPIC',
  'KEY',
  'AGE',
  'ATTEMPTS',
  'STATE',
  'DESTINATION',
  'LAST ERROR',
] as const
/** Most events that `drop` shows without `--yes`. */
const PREVIEW_MAX = 20

const EXAMPLES = `
Examples:
  fenbu outbox list --url postgres://localhost/shop --failed
  fenbu outbox retry --url postgres://localhost/shop --topic order.placed
  fenbu outbox redirect --url postgres://localhost/shop --topic order.placed \\
    --to '{"topic":"order.placed","exchange":"orders"}'
  fenbu outbox drop --url postgres://localhost/shop 5f0c…/3/17/1                  only show the event
  fenbu outbox drop --url postgres://localhost/shop 5f0c…/3/17/1 --yes > dropped.jsonl

The relays of the application publish the events; these commands do not connect to the broker.
If an event stays due without an attempt, no relay of its destination is running and connected to its broker.`

export function outboxCommand(): Command {
  return new Command('outbox')
    .description('Inspect, retry, redirect and drop the events that wait in a transactional outbox.')
    .addHelpText('after', EXAMPLES)
    .addCommand(
      withPageFlags(
        subcommand('list', 'List the waiting events, oldest first, with their attempts and last error.'),
      )
        .option('--json', 'print JSON')
        .action((ids: string[], flags: Flags & PageFlags) =>
          withSelections(ids, flags, (all) => list(all, flags)),
        ),
    )
    .addCommand(
      subcommand(
        'retry',
        'End the backoff of events, so that a relay publishes them at its next poll.',
      ).action((ids: string[], flags: Flags) => withSelections(ids, flags, (all) => retry(all, ids))),
    )
    .addCommand(
      subcommand(
        'redirect',
        'Give events another destination, as after a topic has got another exchange or a service another name. Needs message ids, --topic or --destination.',
      )
        .requiredOption('--to <json>', 'the new destination, in the form that list shows')
        .action(redirect),
    )
    .addCommand(
      subcommand(
        'drop',
        'Delete events without publishing them, and print each as a line of JSON. Needs message ids, --topic or --destination. The later events of their keys are then published.',
      )
        .option('--yes', 'confirm the deletion; without it, only show the events')
        .action(drop),
    )
}

function subcommand(name: string, description: string): Command {
  const verb = new Command(name)
    .description(description)
    .argument('[message-id...]', 'only these events')
    .option('--schema <name>', 'PostgreSQL: the schema of the tables; default: that of the search_path')
    .option('--topic <name>', 'only the events of this topic; a queue is named #.queue.NAME')
    .option('--destination <json>', 'only the events of this destination, as list shows it')
    .option('--failed', 'only the events with a recorded failure')
    .addHelpText('after', EXAMPLES)
  const about =
    'a PostgreSQL, MySQL, MariaDB or SQLite database with an outbox, optionally after NAME=; repeat for several'
  withUrlFlag(verb, { about, repeated: true })
  return withTlsFlags(verb, 'verifies the databases and enables TLS')
}

async function withSelections(
  ids: readonly string[],
  { url, schema, topic, destination, failed, ...tls }: Flags,
  action: (all: readonly Selection[]) => Promise<void>,
): Promise<void> {
  const { withOutboxes } = await import('../clients/with-outboxes.ts')
  await withOutboxes(url, schema, tls, async (outboxes) => {
    const all: Selection[] = []
    for (const outbox of outboxes) {
      const filter = { topic, destination, hasFailed: failed, messageIds: ids.length > 0 ? ids : undefined }
      all.push({ ...outbox, selected: await outbox.events.list(filter) })
    }
    await action(all)
  })
}

async function list(all: readonly Selection[], flags: Flags & PageFlags): Promise<void> {
  const { items, pages } = await selectPage(eventsOf(all), flags)
  printNextPage(flags, pages)
  if (flags.json) printJson(items)
  else printTable(COLUMNS, items.map(row))
}

async function retry(all: readonly Selection[], ids: readonly string[]): Promise<void> {
  checkFound(all, ids)
  let count = 0
  for (const { events, selected } of all) count += await retryEvents(events, selected)
  print(`${count} due now`)
}

async function redirect(ids: readonly string[], flags: Flags & { readonly to: string }): Promise<void> {
  checkNamed('redirect', ids, flags)
  const { parseDestination } = await import('../../../outbox/internal.ts')
  const destination = parseDestination('fenbu outbox redirect', '--to', flags.to)
  await withSelections(ids, flags, async (all) => {
    checkFound(all, ids)
    for (const { events, selected } of all) await events.redirect(selected, destination)
    print(`${eventsOf(all).length} redirected`)
  })
}

function checkNamed(verb: string, ids: readonly string[], { topic, destination }: Flags): void {
  if (ids.length > 0 || topic !== undefined || destination !== undefined) return
  const text = `name the events to ${verb}: give message ids from fenbu outbox list, --topic or --destination`
  throw cliError('CLI_ARGUMENT_INVALID', text)
}

async function drop(ids: readonly string[], flags: Flags): Promise<void> {
  checkNamed('drop', ids, flags)
  await withSelections(ids, flags, async (all) => {
    checkFound(all, ids)
    const found = eventsOf(all)
    if (!flags.yes && found.length > 0) {
      printTable(COLUMNS, found.slice(0, PREVIEW_MAX).map(row))
      const fresh = found.filter(({ attempts }) => attempts === 0).length
      throw cliError(
        'CLI_ARGUMENT_INVALID',
        `nothing was dropped; add --yes to delete ${found.length} event(s) for good, of which ${fresh} have no recorded failure`,
      )
    }
    let count = 0
    for (const { database, events, selected } of all)
      count += await events.drop(selected, ({ messageId, topic, destination, key, atMs, headers }, json) =>
        saveJsonLine({ database, messageId, topic, destination, key, atMs, headers, json }),
      )
    printMessage(`${count} dropped`)
  })
}

/** A mistyped id changes nothing, also for the other ids. */
function checkFound(all: readonly Selection[], ids: readonly string[]): void {
  const found = new Set(all.flatMap(({ selected }) => selected.map(({ messageId }) => messageId)))
  const missing = ids.filter((id) => !found.has(id))
  if (missing.length === 0) return
  throw cliError(
    'CLI_ARGUMENT_INVALID',
    `nothing was changed: no selected event has the id ${missing.join(', ')}; it may have been published, see fenbu outbox list`,
  )
}

type Listed = WaitingEvent & { readonly database: string }

/** The sort is stable, so the events of a key stay in their order. */
function eventsOf(all: readonly Selection[]): readonly Listed[] {
  const events = all.flatMap(({ database, selected }) => selected.map((event) => ({ database, ...event })))
  return events.sort((a, b) => b.ageMs - a.ageMs)
}

function row(event: Listed): readonly string[] {
  const { messageId, database, topic, key = '-', ageMs, attempts, lastError = '-' } = event
  return [
    messageId,
    database,
    topic,
    key,
    `${Math.floor(ageMs / 1_000)} s`,
    `${attempts}`,
    stateOf(event),
    event.destination ?? 'any relay of the topic',
    lastError,
  ]
}

function stateOf({ isBehind, dueInMs, attempts }: WaitingEvent): string {
  if (isBehind) return 'waits for an earlier event of its key'
  if (dueInMs === 0) return 'due'
  return `${attempts > 0 ? 'retry' : 'taken by a relay; due again'} in ${Math.ceil(dueInMs / 1_000)} s`
}
