// Builds examples/nestjs against the packed package, as it is and as a next release whose saga has one more step.
import { cpSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { expect } from 'vitest'
import { thirdPartyPackage } from '../interop/third-party.ts'
import { installInEmptyProject, packCopy, run } from '../packaging/empty-project.ts'

/** The directory of each release's compiled code. */
export interface Releases {
  readonly current: string
  readonly next: string
}

/** The next release needs this column. The current one ignores it. */
export const NEXT_MIGRATION = 'alter table orders add column boxed boolean not null default false'

/** The next release also takes the item's box from the stock. Each line is inserted before the text that is its key. */
const NEXT_ORDERS_SERVICE = {
  'private readonly takeStock': 'private readonly takeBox: Step<string, void>',
  'this.takeStock =': `this.takeBox = fenbu.transactions.step('take box', {
    action: (item: string, call) => stock.with(call).take({ item: item + '-box', quantity: 1 }),
    cancel: (item, call) => stock.with(call).putBack({ item: item + '-box', quantity: 1 }),
  })`,
  'const order =': 'await tx.call(this.takeBox, item)',
  'await tx.publish': `await orders.query('update orders set boxed = true where id = $1', [order.id])`,
}

export async function buildReleases(folder: string): Promise<Releases> {
  // The example's other dependencies are those of test/interop, which Node finds in the project's parent directory.
  await thirdPartyPackage('@nestjs/typeorm')
  symlinkSync(resolve('test/interop/node_modules'), join(folder, 'node_modules'))
  const project = installInEmptyProject(folder, packCopy(folder))
  for (const path of ['package.json', 'tsconfig.json', 'src'])
    cpSync(join('examples/nestjs', path), join(project, path), { recursive: true })
  cpSync(join(import.meta.dirname, 'telemetry.cjs'), join(project, 'telemetry.cjs'))

  const compile = (name: string): string => {
    run(resolve('node_modules/.bin/tsc'), ['--outDir', name], project)
    return join(project, name)
  }
  const current = compile('current')
  addStep(join(project, 'src/orders/orders.service.ts'))
  return { current, next: compile('next') }
}

function addStep(file: string): void {
  let source = readFileSync(file, 'utf8')
  for (const [place, line] of Object.entries(NEXT_ORDERS_SERVICE)) {
    expect(source.split(place), place).toHaveLength(2)
    source = source.replace(place, () => `${line}\n${place}`)
  }
  writeFileSync(file, source)
}
