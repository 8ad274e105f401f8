import { pathToFileURL } from 'node:url'
import { describe, expect, it } from 'vitest'
import { openRegistry } from '../../src/registry/index.ts'
import { createRpcServer } from '../../src/rpc/index.ts'
import { startServer } from '../../src/server/index.ts'
import { readDeclarations, ts } from '../release/compiler.js'
import { CURRENT, entryPoints } from '../release/released-build.js'

const ENTRY_POINTS = entryPoints(CURRENT)

/** Names of methods that release what their object holds. */
const RELEASING =
  /^(?:close|stop|cancel|release|unlock|unsubscribe|unregister|deregister|withdraw|resign|leave|end|destroy|dispose|shutdown|\[(?:asyncD|d)ispose\])$/

const NO_HANDLES = [
  // The method ends something other than the object: a call, a stored session, a saga step, a run of a workflow.
  ...['Session', 'SessionStore', 'StepFunctions'],
  ...['Workflow', 'WorkflowOf', 'ScheduledJob', 'testWorkflows().handle()'],
  // Parts that their owner releases.
  ...['Connection', 'FileWriter', 'Semaphore', 'Registration', 'SqliteWriter', 'Timer'],
]

// These read dist: run `npx tsc -b` first.
describe('every entry point', () => {
  it.each([...ENTRY_POINTS])('%s exports isFenbuError', async (_, { code }) => {
    const { FenbuError } = await import(pathToFileURL(ENTRY_POINTS.get('fenbu').code).href)
    const { isFenbuError } = await import(pathToFileURL(code).href)
    expect(isFenbuError(new FenbuError('KV_FULL', 'not-executed', 'full'), 'KV_FULL')).toBe(true)
  })

  it.each([...ENTRY_POINTS])('%s exports no table of defaults or errors', async (_, { code }) => {
    const names = Object.keys(await import(pathToFileURL(code).href))
    expect(names.filter((name) => /_(DEFAULTS|ERRORS|LIMITS|MAX|MIN)$/.test(name))).toEqual([])
  })

  it('gives out only handles with both close() and Symbol.asyncDispose', () => {
    const handles = [...givenTypes()].filter(({ members }) => members.some((name) => RELEASING.test(name)))
    const incomplete = handles.filter(
      ({ members }) => !members.includes('close') || !members.includes('[asyncDispose]'),
    )
    expect(handles.length).toBeGreaterThan(30)
    expect(incomplete.map(({ name }) => name).sort()).toEqual(NO_HANDLES.toSorted())
  })

  it('releases a registration and a watch when they are disposed of', async () => {
    await using engine = await startServer({ temporary: true, port: 0, only: ['coordination'] })
    await using registry = await openRegistry(engine.url, { cacheFolder: false })
    await using server = await createRpcServer({ port: 0, registry })
    const watch = registry.watch('order')
    const count = async () => (await watch.ready()).instances.length
    {
      await using _provided = await server.provide('order', { ping: () => 1 })
      await expect.poll(count).toBe(1)
    }
    await expect.poll(count).toBe(0)
    await watch[Symbol.asyncDispose]()
    expect(await watch[Symbol.asyncIterator]().next()).toMatchObject({ done: true })
  })
})

/** The object types of fenbu that an exported function or class returns, directly or through other such types. */
function* givenTypes() {
  const files = [...ENTRY_POINTS.values()].map(({ types }) => types)
  const program = readDeclarations(files)
  const checker = program.getTypeChecker()
  const fileOf = (symbol) => symbol?.declarations?.[0]?.getSourceFile().fileName ?? ''
  const queue = files
    .flatMap((file) => checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(file))))
    .map((symbol) => (symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol))
    .filter((symbol) => symbol.flags & ts.SymbolFlags.Value)
    .map((symbol) => [checker.getTypeOfSymbol(symbol), symbol.name])
  const seen = new Set()
  for (const [type, path] of queue) {
    const key =
      type.isUnionOrIntersection() || fileOf(type.symbol).includes('node_modules')
        ? type
        : (type.symbol ?? type)
    const isClass = type.getConstructSignatures().length > 0
    if (!isClass && seen.has(key)) continue
    if (!isClass) seen.add(key)
    if (type.isUnion()) queue.push(...type.types.map((member) => [member, path]))
    else if (fileOf(type.symbol).includes('node_modules')) {
      if (type.objectFlags & ts.ObjectFlags.Reference)
        queue.push(...checker.getTypeArguments(type).map((inner) => [inner, path]))
    } else if (type.flags & (ts.TypeFlags.Object | ts.TypeFlags.Intersection)) {
      const properties = checker
        .getPropertiesOfType(type)
        .filter(({ name }) => name !== 'prototype' && name !== 'constructor')
      const methods = properties.filter((one) => checker.getTypeOfSymbol(one).getCallSignatures().length > 0)
      const members = methods.map(({ name }) => name.replace(/^__@(\w+)@\d+$/, '[$1]'))
      yield { name: (type.aliasSymbol ?? type.symbol)?.name ?? path, members }
      for (const one of properties) queue.push([checker.getTypeOfSymbol(one), `${path}.${one.name}`])
      for (const signature of [...type.getCallSignatures(), ...type.getConstructSignatures()])
        queue.push([signature.getReturnType(), `${path}()`])
    }
  }
}
