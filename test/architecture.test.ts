import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { basename, dirname, join, relative } from 'node:path'
import { describe, expect, it } from 'vitest'

/**
 * Allowed imports. An area on the left may import its own files, `OPEN`, and the entry files (`index.ts`, `internal.ts`) of
 * the areas on the right. A feature's parts (`rpc/core`) are areas of their own; they may also import the other files of
 * their feature.
 */
const LAYERS: Readonly<Record<string, readonly string[]>> = {
  base: [],
  bytes: [],
  consensus: [],
  'consensus/paxos': ['consensus'],
  'consensus/raft': ['consensus'],
  'consensus/zab': ['consensus'],
  'consensus/multi-paxos': ['consensus'],
  'atomic-commit': ['consensus'],
  'coordination/core': ['consensus'],
  'mq/core': ['consensus'],
  'kv/core': ['consensus'],
  'rpc/core': [],
  'governance/core': [],
  'registry/core': [],
  'id/core': [],
  'transaction/core': [],

  'async-context': [],
  installation: [],
  'host/disk': ['installation'],
  host: ['telemetry'],
  telemetry: [],
  config: [],
  storage: ['host', 'host/disk', 'consensus'],
  cluster: ['consensus', 'host', 'storage'],
  'cluster/peers': ['cluster', 'consensus', 'host', 'storage'],

  'coordination/client': ['coordination/core', 'host'],
  'coordination/server': ['coordination/core', 'host', 'storage', 'cluster', 'consensus', 'installation'],
  coordination: ['coordination/client'],
  'mq/client': ['mq/core', 'host', 'telemetry'],
  'mq/server': ['mq/core', 'host', 'storage', 'cluster', 'cluster/peers', 'consensus', 'installation'],
  mq: ['mq/client'],
  'kv/client': ['kv/core', 'host'],
  'kv/server': ['kv/core', 'host', 'storage', 'cluster', 'cluster/peers', 'consensus'],
  kv: ['kv/core', 'kv/client', 'host', 'engines'],

  engines: ['host', 'coordination/client', 'mq/client', 'kv/client'],
  registry: ['registry/core', 'engines', 'telemetry'],
  governance: ['governance/core', 'config', 'host', 'coordination/client', 'engines', 'telemetry'],
  'rpc/client': ['rpc/core', 'host', 'telemetry', 'governance', 'registry'],
  'rpc/server': ['rpc/core', 'rpc/http', 'host', 'telemetry', 'storage', 'governance', 'registry'],
  'rpc/http': ['rpc/core', 'host', 'governance', 'registry'],
  rpc: ['rpc/core', 'rpc/client', 'rpc/server', 'rpc/http', 'host', 'telemetry', 'governance', 'registry'],
  dubbo: ['rpc/core', 'rpc/client', 'rpc/server', 'rpc/http', 'host', 'registry', 'engines'],
  'spring-cloud': ['rpc/core', 'rpc/client', 'host', 'registry', 'registry/core', 'engines'],

  'lock/core': [],
  lock: ['lock/core', 'engines', 'rpc'],
  id: ['id/core', 'lock', 'lock/core', 'engines', 'host/disk'],
  'session/core': [],
  session: ['session/core', 'kv', 'engines'],
  orm: ['engines'],
  transaction: [
    'orm',
    'transaction/core',
    'atomic-commit',
    'consensus',
    'storage',
    'cluster',
    'id',
    'mq/client',
    'rpc',
    'engines',
  ],
  'dal/core': [],
  dal: ['dal/core', 'id', 'transaction', 'orm', 'engines'],

  admin: ['host', 'mq/core', 'telemetry'],
  server: [
    'installation',
    'coordination/server',
    'mq/server',
    'kv/server',
    'rpc/server',
    'admin',
    'host',
    'host/disk',
    'storage',
    'cluster',
    'cluster/peers',
    'consensus',
    'consensus/raft',
    'consensus/zab',
    'consensus/multi-paxos',
  ],
  'server/status': ['cluster/peers'],
  testing: ['server', 'config'],
  app: [
    'host',
    'rpc',
    'governance',
    'coordination/client',
    'mq/client',
    'kv',
    'registry',
    'engines',
    'lock',
    'id',
    'session',
    'dal',
    'transaction',
  ],
  nestjs: ['app', 'mq/client', 'rpc', 'transaction'],
  'index.ts': ['app'],

  'inspect/cluster': ['cluster/peers', 'host', 'server/status'],
  'inspect/queues': ['host', 'mq', 'mq/client', 'mq/core'],
  'inspect/services': ['dubbo', 'host', 'registry', 'rpc'],
  'inspect/transactions': ['engines', 'host', 'transaction'],
  inspect: [
    'inspect/cluster',
    'inspect/queues',
    'inspect/services',
    'inspect/transactions',
    'cluster/peers',
    'coordination',
    'dubbo',
    'engines',
    'governance',
    'host',
    'lock',
    'lock/core',
    'mq',
    'mq/client',
    'registry',
    'transaction',
  ],
  console: ['host', 'inspect', 'installation'],

  // The two directories of `sim/`.
  simulator: [],
  models: [
    'simulator',
    'consensus',
    'consensus/paxos',
    'consensus/raft',
    'consensus/zab',
    'consensus/multi-paxos',
    'atomic-commit',
    'coordination/core',
    'mq/core',
    'kv/core',
    'governance/core',
    'id/core',
    'lock/core',
    'transaction/core',
  ],
}

/** The product, and the simulator with its models. */
const ROOTS = ['src', 'sim']

const SOURCES = ROOTS.flatMap((root) => filesBelow(root, '.ts'))

const OPEN = ['base', 'bytes']

/** Every area outside the pure zone may log, and may call the application's code. */
const OPEN_ON_NODE = ['telemetry', 'async-context']

/** Only by `await import()`: what most processes never load. */
const LAZY: Readonly<Record<string, readonly string[]>> = { app: ['server'] }

/** Imports every public entry point, and those of the areas whose errors it explains. */
const OUTERMOST = 'cli'

/** Packages beside Node's own that an area may import; all others are an engine's, and lazy. */
const PACKAGES: Readonly<Record<string, readonly string[]>> = {
  cli: ['commander'],
  config: ['@humanwhocodes/momoa'],
  installation: ['#thread-code'],
  nestjs: ['@nestjs/common', '@nestjs/core'],
  dal: ['kysely'],
  'dal/core': ['kysely'],
  telemetry: ['@opentelemetry/api'],
  rpc: ['@opentelemetry/api'],
  'mq/client': ['@opentelemetry/api'],
}

interface Import {
  readonly target: string
  readonly lazy: boolean
}

describe('imports', () => {
  it.each(SOURCES)('%s imports only what its area may, through entry files', (file) => {
    expect(importsOf(file).flatMap((found) => objections(file, found))).toEqual([])
  })

  it.each(filesBelow('examples', '.ts'))('%s uses the package as its users do', (file) => {
    const inside = importsOf(file).filter(({ target }) =>
      relative('.', join(dirname(file), target)).startsWith('src'),
    )
    expect(inside.filter(({ target }) => target.startsWith('.'))).toEqual([])
  })

  it('have no cycle', () => {
    const done = new Set<string>()
    const visit = (area: string, path: readonly string[]): void => {
      expect(path).not.toContain(area)
      if (done.has(area)) return
      for (const next of [...(LAYERS[area] ?? []), ...(OPEN.includes(area) ? [] : OPEN)])
        visit(next, [...path, area])
      done.add(area)
    }
    for (const area of Object.keys(LAYERS)) visit(area, [])
  })

  it('are listed for every area', () => {
    const areas = new Set(SOURCES.map(areaOf))
    areas.delete(OUTERMOST)
    areas.delete('web.d.ts')
    expect(Object.keys(LAYERS)).toEqual(expect.arrayContaining([...areas]))
  })
})

describe('what runs in virtual time', () => {
  /** The binary protocol and the connection below it; what keeps keys for hours or records for others is not simulated. */
  const files = [
    ...filesBelow('src/rpc', '.ts').filter(
      (file) => !/\/(?:core|deduplication|telemetry)\/|\/world\.ts$/.test(file),
    ),
    ...['connection', 'receiver', 'linger', 'sender', 'watchdog'].map(
      (name) => `src/host/connection/${name}.ts`,
    ),
    'src/host/dialling/dial.ts',
  ]

  it.each(files)('%s takes time and randomness from its world', (file) => {
    const source = readFileSync(file, 'utf8').replaceAll(/^\s*(?:\/\/|\/?\*).*$/gm, '')
    expect(source).not.toMatch(/\bperformance\.|\bDate\.now|\bset(?:Timeout|Interval)\(|\bMath\.random/)
  })
})

describe('every area', () => {
  const folders = ROOTS.flatMap((root) => readdirSync(root, { withFileTypes: true }))
    .filter((entry) => entry.isDirectory())
    .map((entry) => join(entry.parentPath, entry.name))

  it.each(folders)('%s says what it is', (folder) => {
    expect(readFileSync(`${folder}/README.md`, 'utf8').startsWith(`# ${basename(folder)}\n`)).toBe(true)
  })

  it.each(ROOTS.flatMap((root) => filesBelow(root, 'README.md')))('%s fits on a screen', (path) => {
    const readme = readFileSync(path, 'utf8')
    expect(readme.trimEnd().split('\n').length).toBeLessThanOrEqual(60)
  })
})

function objections(file: string, { target, lazy }: Import): string[] {
  const from = areaOf(file)
  if (!target.startsWith('.')) return packageObjections(file, from, target, lazy)
  const path = join(dirname(file), target)
  const to = areaOf(path)
  if (!existsSync(path)) return [`${target} does not exist`]
  if (file.startsWith('src/') && !path.startsWith('src/')) return [`${target} is outside the product`]
  if (to === from || to === featureOf(from)) return []
  const open = isPure(file) ? OPEN : [...OPEN, ...OPEN_ON_NODE]
  const allowed = from === OUTERMOST || [...(LAYERS[from] ?? []), ...open].includes(to)
  if (!allowed && !(lazy && LAZY[from]?.includes(to))) return [`${from} may not import ${to} (${target})`]
  // The console's page imports these types too, and must not see those of Node.
  if (file === 'src/console/api.ts' && path === 'src/inspect/types.ts') return []
  const entries = entryFilesOf(path)
  return entries.includes(path) ? [] : [`${target} is inside ${to}; import ${entries.join(' or ')}`]
}

function packageObjections(file: string, from: string, target: string, lazy: boolean): string[] {
  if (target.startsWith('node:')) return isPure(file) ? [`${target} in the pure zone`] : []
  if (PACKAGES[from]?.includes(target) || (from === 'engines' && lazy)) return []
  return [`${from} may not import the package ${target}`]
}

/** Imports and re-exports, of types too: a type from a forbidden place is knowledge of it. */
function importsOf(file: string): Import[] {
  const source = readFileSync(file, 'utf8').replaceAll(/^\s*(?:\/\/|\/?\*).*$/gm, '')
  const found = source.matchAll(/\b(?:from|import)\s+'([^'$]+)'|\bimport\(\s*'([^']+)'/g)
  return [...found].map((match) => ({ target: (match[1] ?? match[2])!, lazy: match[2] !== undefined }))
}

function areaOf(path: string): string {
  const [, area = '', part = '', inner] = path.split('/')
  const folder = `${area}/${part}`
  const isArea = ['core', 'client', 'server', 'http', 'disk'].includes(part) || folder in LAYERS
  return inner !== undefined && isArea ? folder : area
}

/** `rpc/client` belongs to `rpc`: its folder holds what the parts share. */
function featureOf(area: string): string | undefined {
  return area.includes('/') ? area.split('/')[0] : undefined
}

/** The entry files of the area that contains `path`. */
function entryFilesOf(path: string): string[] {
  const folder = `${path.split('/')[0]}/${areaOf(path)}`
  return folder === 'src/index.ts' ? [folder] : [`${folder}/index.ts`, `${folder}/internal.ts`]
}

function isPure(file: string): boolean {
  return /^sim\/|^src\/(?:base|bytes|consensus|atomic-commit)\/|^src\/[^/]+\/core\//.test(file)
}

function filesBelow(folder: string, extension: string): string[] {
  return readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && entry.name.endsWith(extension))
    .map((entry) => join(entry.parentPath, entry.name))
    .filter((path) => !/\/(?:node_modules|dist)\//.test(path))
    .sort()
}
