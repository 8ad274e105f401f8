import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { DeclaredSurface } from './declared-surface.js'
import { CURRENT, entryPoints, OLDER_RELEASES } from './released-build.js'
import { reportsOf, runtimeSurface } from './surface.js'

const linesOf = (report) => readFileSync(report, 'utf8').trimEnd().split('\n')

// These read dist: run `npx tsc -b` first. Restore a missing name as a deprecated alias; never edit the reports.
describe('the public surface', () => {
  let declared: DeclaredSurface
  let runtime: Set<string>
  beforeAll(async () => {
    declared = new DeclaredSurface(entryPoints(CURRENT))
    runtime = new Set(await runtimeSurface(CURRENT))
  })

  it.each(OLDER_RELEASES)(
    'has every export, member, option and allowed string that %s declared',
    (release) => {
      expect(declared.missing(linesOf(reportsOf(release).declared))).toEqual([])
    },
  )

  it.each(OLDER_RELEASES)(
    'has every exported value, error code, command, flag, HTTP route and metric of %s',
    (release) => {
      expect(linesOf(reportsOf(release).runtime).filter((line) => !runtime.has(line))).toEqual([])
    },
  )
})

describe('the check of declarations', () => {
  const RELEASED = `
    interface Limits { max?: number }
    export interface Options { mode?: 'a' | 'b'; limits?: Limits }
    export declare class Client { constructor(options: Options); get(key: string): Promise<{ value: string }> }`

  function surfaceOf(files) {
    const directory = mkdtempSync(join(tmpdir(), 'fenbu-surface-'))
    onTestFinished(() => rmSync(directory, { recursive: true }))
    for (const [name, text] of Object.entries(files)) {
      mkdirSync(dirname(join(directory, name)), { recursive: true })
      writeFileSync(join(directory, name), `${text}\nexport {}`)
    }
    return new DeclaredSurface(new Map([['p', { types: join(directory, 'index.d.ts') }]]))
  }

  function missingFrom(files) {
    const report = surfaceOf({ 'index.d.ts': RELEASED }).report()
    return surfaceOf(files).missing(report)
  }

  it('names a removed nested option, allowed string, parameter and field of a result', () => {
    const changed = RELEASED.replace('max?', 'most?')
      .replace(" | 'b'", '')
      .replace('key: string', '')
      .replace('value', 'text')
    expect(missingFrom({ 'index.d.ts': changed })).toEqual([
      'p type Client .get () <0> .value',
      'p type Client .get (0)',
      'p type Options .limits .max',
      'p type Options .mode ="b"',
    ])
  })

  it('names a class that has become a type only', () => {
    const changed = `${RELEASED.replace('export declare class Client', 'declare class New')}; export type Client = New`
    expect(missingFrom({ 'index.d.ts': changed })).toEqual(['p value Client'])
  })

  it('accepts additions, moved files and renames with aliases', () => {
    const renamed = RELEASED.replaceAll('Options', 'Settings')
      .replace('Client', 'Store')
      .replace('max?', 'min?: 1; max?')
    const index = `
      import { Store } from './moved/store.js'
      export type { Settings, Settings as Options } from './moved/store.js'
      export type Client = Store
      export declare const Client: typeof Store`
    expect(missingFrom({ 'index.d.ts': index, 'moved/store.d.ts': renamed })).toEqual([])
  })
})
