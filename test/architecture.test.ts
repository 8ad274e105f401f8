// The layers of ARCHITECTURE.md. A module is a directory of a group, or of `src/` itself if applications import it.
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { describe, expect, it } from 'vitest'

/** The groups that each group may import, besides itself. */
const MAY_IMPORT = {
  tools: ['application', 'server', 'sql', 'platform', 'protocols'],
  application: ['sql', 'platform', 'protocols'],
  sql: ['platform'],
  server: ['platform', 'protocols'],
  platform: [],
  protocols: [],
  models: ['simulator', 'application', 'server', 'protocols'],
  simulator: [],
}

/** Every file may import these modules. */
const FOUNDATION = ['platform/base', 'platform/bytes']

/** The imports between modules that the groups do not allow. */
const EXCEPTIONS = [
  // The server of data sets announces the same protocol names as their client.
  'server/data-sets > kv',
  // `fenbu/testing` starts a server in a thread, and loads only the handle of that thread.
  'testing > server',
]

/** The files that other modules may import although they are no entry files. */
const SHARED_FILES = [
  // Its directory's entry files would load the client into the server.
  'src/kv/protocol.ts',
  // The console's page imports these types too, and must not see those of Node.
  'src/tools/inspect/types.ts',
]

/** The packages that a module may import. Only `platform/engines` and `sql` import others, the drivers, and do so dynamically. */
const PACKAGES = {
  'tools/cli': ['commander', 'string-width'],
  'platform/config': ['@exodus/bytes/encoding-lite.js', 'jsonc-parser'],
  'platform/installation': ['#thread-code'],
  'platform/telemetry': ['@opentelemetry/api'],
  nestjs: ['@nestjs/common', '@nestjs/core', '@nestjs/microservices', 'rxjs'],
  'platform/bytes': ['crc-32'],
  'platform/engines': ['@bufbuild/protobuf/wire'],
  dubbo: ['@bufbuild/protobuf/wire'],
  dal: ['kysely'],
  workflow: ['croner'],
  mq: ['@opentelemetry/api'],
  rpc: ['@opentelemetry/api', 'lru-cache'],
  governance: ['lru-cache'],
  lock: ['lru-cache'],
  'tools/inspect': ['lru-cache'],
}

/** Code without I/O, which is compiled without Node's types and also runs in a browser. */
const PURE = /^sim\/|^src\/(?:protocols|platform\/(?:base|bytes)|sql\/pool\/core|(?:server\/)?[^/]+\/core)\//

const SOURCES = ['src', 'sim'].flatMap((root) => filesBelow(root, '.ts'))
const IMPORTS = SOURCES.flatMap(importsOf)
const OWN_IMPORTS = IMPORTS.filter(({ target }) => target.startsWith('.')).map((found) => {
  const path = join(dirname(found.file), found.target)
  return { ...found, path, from: moduleOf(found.file), to: moduleOf(path) }
})
const IMPORTS_BY_FILE = new Map(SOURCES.map((file) => [file, []]))
for (const found of OWN_IMPORTS) IMPORTS_BY_FILE.get(found.file).push(found)
const BETWEEN_MODULES = OWN_IMPORTS.filter(({ from, to }) => from !== to)

const shown = (imports) => imports.map(({ file, target }) => `${file} imports ${target}`)

describe('imports', () => {
  it('follow the order of the groups, and an application module reaches the server only dynamically', () => {
    const outside = BETWEEN_MODULES.filter((found) => !isAllowed(found))
    const unlisted = outside.filter(({ from, to }) => !EXCEPTIONS.includes(`${from} > ${to}`))
    expect(shown(unlisted)).toEqual([])
    expect(new Set(outside.map(({ from, to }) => `${from} > ${to}`))).toEqual(new Set(EXCEPTIONS))
  })

  it('enter another module, and the core of the same one, through an entry file', () => {
    const coreOf = (path) => /^.*\/core\//.exec(path)?.[0]
    const entering = OWN_IMPORTS.filter(
      ({ file, path, from, to }) => from !== to || (coreOf(path) && coreOf(path) !== coreOf(file)),
    )
    // `shared.ts` exports the few parts that another module needs without loading all of this one.
    const isEntry = (path) => /\/(?:index|internal|shared)\.ts$/.test(path) || SHARED_FILES.includes(path)
    expect(shown(entering.filter(({ path }) => !isEntry(path) || !existsSync(path)))).toEqual([])
  })

  it('of pure code are pure', () => {
    const ofPureCode = ({ file }) => PURE.test(file)
    expect(shown(OWN_IMPORTS.filter(ofPureCode).filter(({ path }) => !PURE.test(path)))).toEqual([])
    expect(shown(IMPORTS.filter(ofPureCode).filter(({ target }) => target.startsWith('node:')))).toEqual([])
  })

  it('name only the packages of their module', () => {
    const isListed = ({ file, target, isDynamic }) =>
      PACKAGES[moduleOf(file)]?.includes(target) ||
      (isDynamic && /^src\/(?:platform\/engines|sql\/connection)\//.test(file))
    const packages = IMPORTS.filter(({ target }) => !/^(?:\.|node:)/.test(target))
    expect(shown(packages.filter((found) => !isListed(found)))).toEqual([])
  })

  it('of the NestJS transport and its optional peer stay inside that entry point', () => {
    const outside = IMPORTS.filter(({ file }) => !file.startsWith('src/nestjs/microservices/'))
    expect(shown(outside.filter(({ target }) => target.includes('microservices')))).toEqual([])
  })

  it('form no cycle between modules', () => {
    const done = new Set()
    const visit = (module, path) => {
      expect(path).not.toContain(module)
      if (done.has(module)) return
      const next = new Set(BETWEEN_MODULES.filter(({ from }) => from === module).map(({ to }) => to))
      for (const each of next) visit(each, [...path, module])
      done.add(module)
    }
    for (const module of new Set(SOURCES.map(moduleOf))) visit(module, [])
  })

  it.each([
    ['outbox', ['transaction', 'protocols/atomic-commit', 'rpc']],
    ['inbox', ['transaction', 'protocols/atomic-commit', 'rpc']],
    ['workflow', ['transaction', 'rpc']],
  ])('of %s reach nothing of %j, not even a type', (module, others) => {
    const reached = new Set(SOURCES.filter((file) => moduleOf(file) === module))
    expect(reached.size).toBeGreaterThan(0)
    for (const file of reached) for (const { path } of IMPORTS_BY_FILE.get(file) ?? []) reached.add(path)
    expect([...reached].filter((file) => others.includes(moduleOf(file)))).toEqual([])
  })

  it('of RPC name nothing of sagas or pools, which add their metadata through one hook', () => {
    const others = ['transaction', 'inbox', 'workflow', 'sql', 'platform/step']
    const found = BETWEEN_MODULES.filter(({ from, to }) => from === 'rpc' && others.includes(to))
    // The argument of a step is accepted as the options of a call.
    expect(shown(found)).toEqual(['src/rpc/client/options.ts imports ../../platform/step/shared.ts'])

    const naming = /HOLDERS_KEY|outgoingHolders|STEP_KEY|POSITION_KEY|fenbu-(?:holders|step)/
    expect(filesBelow('src/rpc', '.ts').filter((file) => naming.test(readFileSync(file, 'utf8')))).toEqual([])
  })

  it('of the examples use the package as its users do', () => {
    const relative = filesBelow('examples', '.ts')
      .flatMap(importsOf)
      .filter(({ target }) => target.startsWith('.'))
    expect(
      shown(relative.filter(({ file, target }) => join(dirname(file), target).startsWith('src'))),
    ).toEqual([])
  })
})

describe('what runs in virtual time', () => {
  /** The binary protocol and the connection below it; what keeps keys for hours or records for others is not simulated. */
  const files = [
    ...filesBelow('src/rpc', '.ts').filter(
      (file) => !/\/(?:core|deduplication|telemetry)\/|\/world\.ts$/.test(file),
    ),
    ...['connection', 'receiver', 'linger', 'sender', 'watchdog'].map(
      (name) => `src/platform/host/connection/${name}.ts`,
    ),
    'src/platform/host/dialling/dial.ts',
  ]

  it.each(files)('%s takes time and randomness from its world', (file) => {
    const source = readFileSync(file, 'utf8').replaceAll(/^\s*(?:\/\/|\/?\*).*$/gm, '')
    expect(source).not.toMatch(/\bperformance\.|\bDate\.now|\bset(?:Timeout|Interval)\(|\bMath\.random/)
  })
})

describe('every module', () => {
  const directories = [...new Set(SOURCES.map(moduleOf))]
    .map((module) => (existsSync(`sim/${module}`) ? `sim/${module}` : `src/${module}`))
    .filter((path) => !path.endsWith('.ts'))

  it('has no directory client/ without a sibling', () => {
    const foldersOf = (directory) =>
      readdirSync(directory).filter((name) => !name.includes('.') && name !== 'core')
    expect(directories.filter((directory) => foldersOf(directory).join() === 'client')).toEqual([])
  })

  it.each(directories)('%s says what it is', (directory) => {
    expect(readFileSync(`${directory}/README.md`, 'utf8').split('\n')[0]).toBe(`# ${basename(directory)}`)
  })

  it.each(['outbox', 'inbox', 'sql'])('%s has tests and a guide of its own name', (name) => {
    expect(filesBelow(`test/${name}`, '.test.ts')).not.toEqual([])
    expect(readdirSync('docs/guide').map((page) => page.split(/[-.]/)[0])).toContain(name)
  })
})

function isAllowed({ from, to, isDynamic, isType }): boolean {
  const [fromGroup, toGroup] = [from, to].map(groupOf)
  if (fromGroup === toGroup || FOUNDATION.includes(to) || MAY_IMPORT[fromGroup].includes(toGroup)) return true
  return fromGroup === 'application' && toGroup === 'server' && (isDynamic || isType)
}

/** A directory of `server` is a module if it has a README. The others belong to the module `server`, which assembles those. */
function moduleOf(path: string): string {
  const inGroup = /^src\/((?:platform|protocols|tools|server)\/[^/]+)\//.exec(path)?.[1]
  const isOfServer = inGroup?.startsWith('server/') && !existsSync(`src/${inGroup}/README.md`)
  return inGroup === undefined || isOfServer ? path.split('/')[1] : inGroup
}

/** `cli` is the executable of the tools. */
function groupOf(module: string): string {
  const [first] = module.split('/')
  if (first === 'cli') return 'tools'
  return first in MAY_IMPORT ? first : 'application'
}

/** Imports and re-exports, of types too. */
function importsOf(file: string) {
  const source = readFileSync(file, 'utf8').replaceAll(/^\s*(?:\/\/|\/?\*).*$/gm, '')
  const found = source.matchAll(
    /^(?:import|export)( type\b)?(?:[^'=(]*? from)? '([^']+)'|\bimport\(\s*'([^']+)'/gm,
  )
  return [...found].map(([, type, target, dynamicTarget]) => ({
    file,
    target: target ?? dynamicTarget,
    isType: type !== undefined,
    isDynamic: dynamicTarget !== undefined,
  }))
}

function filesBelow(folder: string, extension: string): string[] {
  return readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && entry.name.endsWith(extension))
    .map((entry) => join(entry.parentPath, entry.name))
    .filter((path) => !/\/(?:node_modules|dist)\//.test(path))
    .sort()
}
