// Builds examples/nestjs against the packed package, with shorter times, and derives a next release and its rollback from it.

import { execFile } from 'node:child_process'
import { cpSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { basename, join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { expect } from 'vitest'
import { thirdPartyPackage } from '../interop/third-party.ts'
import { installInEmptyProject, packCopy, run } from '../packaging/empty-project.ts'
import type { Hosting } from './engines.ts'
import { ADD_FIELD, HOSTED } from './hosted/edits.ts'

/** The directory of each release's compiled code. */
export interface Releases {
  readonly current: string
  /** On hosted engines only: its event has one more field, which the releases below keep. */
  readonly withField?: string
  /** Its saga has one more step, and it starts version 2 of the workflow. */
  readonly next: string
  /** The current release with the definition of version 2, whose runs it finishes but does not start. */
  readonly rollback: string
}

/** The time to pay for a ticket. Other items have an hour, which is longer than the test. */
export const TICKET_PAYMENT_MS = 1_000
/** The interval of the scheduled report. */
export const TICK_MS = 10_000

/** An edit replaces a text that occurs once in a file of `src`. `$&` stands for that text. */
export type Edit = readonly [file: string, text: string, replacement: string]

const TIMES: readonly Edit[] = [
  [
    'orders/payments.service',
    'timeoutMs: PAYMENT_MS',
    `timeoutMs: order.item === 'ticket' ? ${TICKET_PAYMENT_MS} : 3_600_000`,
  ],
  // Without the option, the ticks after a kill would be skipped until the interrupted one is taken over.
  ['orders/reports.service', `'0 3 * * *'`, `'*/${TICK_MS / 1_000} * * * * *', { overlap: 'allow' }`],
]

/** Version 2 begins with two more steps, so neither version can replay the other's runs. One of them is behind the barrier. */
const DEFINE_VERSION_2: Edit = [
  'orders/payments.service',
  'this.payment =',
  `const version2 = workflows.define({ ...Payment, version: 2 }, async (flow, order) => {
    const box = { item: order.item + '-box', quantity: 1 }
    await flow.step('hold box', () => {}, { compensate: () => stock.release(order.id, box) })
    const label = { item: order.item + '-label', quantity: 1 }
    await flow.step('take label', (call) => stock.with(call).take(label), {
      ...RETRY_FOR_DAYS,
      compensate: (_, call) => stock.with(call).putBack(label),
    })
    await this.run(flow, order)
  })
  $&`,
]
const START_VERSION_2: Edit = ['orders/payments.service', 'this.payment =', '$& version2;']

/** The next release needs this column. The current one ignores it. */
export const NEXT_MIGRATION = 'alter table orders add column boxed boolean not null default false'

/** The saga of the next release also takes the item's box from the stock. */
const TAKE_BOX: readonly Edit[] = [
  ['orders/orders.service', 'private readonly takeStock', 'private readonly takeBox: Step<string, void>; $&'],
  [
    'orders/orders.service',
    'this.takeStock =',
    `this.takeBox = fenbu.transactions.step('take box', {
      action: (item: string, call) => stock.with(call).take({ item: item + '-box', quantity: 1 }),
      cancel: (item, call) => stock.with(call).putBack({ item: item + '-box', quantity: 1 }),
    }); $&`,
  ],
  ['orders/orders.service', 'const order:', 'await tx.call(this.takeBox, item); $&'],
  [
    'orders/orders.service',
    'await this.payments.start',
    `await orders.query('update orders set boxed = true where id = $1', [order.id]); $&`,
  ],
]

/** The edits of each release, which also has those of the ones before it. */
export function editsOf(hosting: Hosting): Record<keyof Releases, readonly Edit[]> {
  const first =
    hosting === 'hosted' ? { current: [...TIMES, ...HOSTED], withField: ADD_FIELD } : { current: TIMES }
  return { ...first, rollback: [DEFINE_VERSION_2], next: [START_VERSION_2, ...TAKE_BOX] }
}

export async function buildReleases(folder: string, hosting: Hosting): Promise<Releases> {
  // The example's other dependencies are those of test/interop, which Node finds in the project's parent directory.
  await thirdPartyPackage('@nestjs/typeorm')
  symlinkSync(resolve('test/interop/node_modules'), join(folder, 'node_modules'))
  const project = installInEmptyProject(folder, packCopy(folder))
  for (const path of ['package.json', 'tsconfig.json', 'src'])
    cpSync(join('examples/nestjs', path), join(project, path), { recursive: true })
  symlinkSync(resolve('node_modules/valibot'), join(project, 'node_modules/valibot'))
  for (const script of ['telemetry.cjs', 'hosted/bulk-job.cjs', 'hosted/print-definitions.cjs'])
    cpSync(join(import.meta.dirname, script), join(project, basename(script)))

  const releases = {}
  for (const [name, edits] of Object.entries(editsOf(hosting))) {
    for (const edit of edits) applyEdit(project, edit)
    run(resolve('node_modules/.bin/tsc'), ['--outDir', name], project)
    releases[name] = join(project, name)
  }
  return releases
}

/** Runs the command of the installed package, and returns its output. */
export async function runFenbu({ current }: Releases, ...args: string[]): Promise<string> {
  return (await promisify(execFile)(join(current, '../node_modules/.bin/fenbu'), args)).stdout
}

export function applyEdit(project: string, [path, text, replacement]: Edit): void {
  const file = join(project, `src/${path}.ts`)
  const source = readFileSync(file, 'utf8')
  expect(source.split(text), text).toHaveLength(2)
  writeFileSync(file, source.replace(text, replacement))
}
