import { spawnSync } from 'node:child_process'
import {
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { codeBlocks, linkedFiles } from '../docs/markdown.ts'
import { runPrograms } from '../docs/run-programs.ts'
import { repeatsInDeepRun } from '../effort.ts'
import { openLab } from '../lab/lab-server.ts'
import { attempt, installedFiles, installInEmptyProject, packCopy, run } from './empty-project.ts'
import { toolChains } from './tool-chains.ts'

const BIN = resolve('node_modules/.bin')
const manifest = JSON.parse(readFileSync('package.json', 'utf8')) as {
  version: string
  exports: Record<string, unknown>
  scripts: Record<string, string>
  dependencies: Record<string, string>
}
/** The entry points that need no optional peer. */
const entryPoints = Object.keys(manifest.exports)
  .filter((path) => !['./package.json', './dal', './nestjs', './nestjs/microservices'].includes(path))
  .map((path) => path.replace(/^\./, 'fenbu'))
const programs = codeBlocks('README.md').filter(({ language }) => language === 'ts')

/** What README's programs take from their surroundings, for projects that have neither the DOM nor @types/node. */
const GLOBALS = `
declare const console: { log(...values: unknown[]): void }
declare class TextEncoder { encode(text: string): Uint8Array }
declare class TextDecoder { decode(bytes: Uint8Array): string }
`

describe('the package, installed into an empty project', () => {
  let folder: string
  let tarball: string
  let project: string

  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), 'fenbu-pack-'))
    tarball = packCopy(folder)
    project = installInEmptyProject(folder, tarball)
    programs.forEach(({ code }, at) => {
      writeFileSync(join(project, `readme-${at}.ts`), code)
    })
    const imports = entryPoints.map(
      (specifier, at) => `import * as entry${at} from '${specifier}'\nexport { entry${at} }`,
    )
    writeFileSync(join(project, 'entry-points.ts'), imports.join('\n'))
  })

  afterAll(() => rmSync(folder, { recursive: true, force: true }))

  it('passes publint', () => {
    expect(run(join(BIN, 'publint'), ['run', tarball])).toContain('Linting')
  })

  // All entry points are exported in the same way, and the tests below load and compile each of them.
  it('has types that match its code in each kind of module resolution', () => {
    const rules = ['--profile', 'esm-only', '--ignore-rules', 'false-esm']
    const checked = ['./nestjs', ...repeatsInDeepRun(...Object.keys(manifest.exports))]
    const report = run(join(BIN, 'attw'), [tarball, ...rules, '--entrypoints', ...new Set(checked)])
    expect(report).toContain('fenbu/nestjs')
  })

  it('has no install script, and brings only what it declares', () => {
    // npm does not run `prepare` for a tarball: it would have failed, since scripts/ is not shipped.
    expect(Object.keys(manifest.scripts).filter((name) => /^(pre|post)?install$/.test(name))).toEqual([])
    const installed = readdirSync(join(project, 'node_modules')).filter((name) => !name.startsWith('.'))
    const declared = Object.keys(manifest.dependencies).map((name) => name.split('/')[0]!)
    const ofStringWidth = ['ansi-regex', 'get-east-asian-width', 'strip-ansi']
    expect(installed.sort()).toEqual([...new Set([...declared, ...ofStringWidth, 'fenbu'])].sort())
  })

  it('holds no tests, sources, build leftovers or simulator', () => {
    const files = installedFiles(project)
    const unwanted = /^(test|scripts|sim|build|dist\/(sim|models))\/|\.(tsbuildinfo|map)$|(?<!\.d)\.ts$/
    // The manual links to protocol traces as its worked examples.
    const trace = /^test\/.*\/(scenarios|traces)\/[^/]+\.txt$/
    expect(files.filter((path) => unwanted.test(path) && !trace.test(path))).toEqual([])
    expect(files).toEqual(
      expect.arrayContaining(['README.md', 'README.zh-CN.md', 'examples/shop/page/index.html']),
    )
  })

  it('holds the licences of the libraries that its bundles contain', () => {
    const licenses = readFileSync(join(project, 'node_modules/fenbu/dist/bundles/LICENSES.txt'), 'utf8')
    expect(licenses).toMatch(/^@exodus\/bytes \(MIT\).*Copyright.*^jsonc-parser \(MIT\).*Copyright/ms)
  })

  it('holds every file that its pages link to', () => {
    const pages = installedFiles(project).filter((path) => path.endsWith('.md'))
    expect(pages).toContain('README.md')
    const linked = pages.flatMap((page) => linkedFiles(join(project, 'node_modules/fenbu', page)))
    expect(linked.filter((target) => !existsSync(target))).toEqual([])
  })

  // The bundler marks the start of each module with a comment that names it.
  it('has the code of each module once, so that a process has each class once', () => {
    const modules = installedFiles(project)
      .filter((path) => /^dist\/.*\.js$/.test(path) && path !== 'dist/bundles/lab.js')
      .map((path) => readFileSync(join(project, 'node_modules/fenbu', path), 'utf8'))
      .flatMap((code) => code.match(/^\/\/ \S+\.js$/gm) ?? [])
    expect(modules.length).toBeGreaterThan(1_000)
    expect(modules.length).toBe(new Set(modules).size)
  })

  it('keeps the names of its exported classes, and of the functions and modules in a stack trace', () => {
    const program = `
      const entries = await Promise.all(${JSON.stringify(entryPoints)}.map((name) => import(name)))
      const renamed = entries.flatMap(Object.values).filter((value) => /^[A-Z].*\\$\\d/.test(value?.name))
      const { createRpcServer } = await import('fenbu/rpc')
      const { stack } = await (async () => createRpcServer({ port: -1 }))().catch((error) => error)
      console.log(JSON.stringify({ renamed: renamed.map(({ name }) => name), stack }))`
    expect(JSON.parse(run('node', ['--input-type=module', '--eval', program], project))).toEqual({
      renamed: [],
      stack: expect.stringMatching(/at createRpcServer \(.*fenbu\/dist\/.*rpc[\w/-]*\.js:\d+/),
    })
  })

  it('starts the threads of a server', () => {
    const program = `
      import { startServer } from 'fenbu/testing'
      const server = await startServer()
      console.log(server.url)
      await server.close()`
    expect(run('node', ['--input-type=module', '--eval', program], project)).toMatch(/^fenbu:\/\//)
  })

  it('loads every entry point', () => {
    const program = entryPoints.map((specifier) => `import '${specifier}'`).join('\n')
    expect(attempt('node', ['--input-type=module', '--eval', program], project)).toMatchObject({
      status: 0,
      stderr: '',
    })
  })

  it('loads fenbu/dal once Kysely is installed', () => {
    symlinkSync(resolve('node_modules/kysely'), join(project, 'node_modules/kysely'))
    onTestFinished(() => unlinkSync(join(project, 'node_modules/kysely')))
    const program = "console.log(typeof (await import('fenbu/dal')).sharded)"
    expect(run('node', ['--input-type=module', '--eval', program], project).trim()).toBe('function')
  })

  const surroundings: readonly [string, readonly string[]][] = [
    ['lib es2022 alone', ['--lib', 'es2022', '--types', '']],
    ['the DOM', ['--lib', 'es2022,dom', '--types', '']],
    ['@types/node', ['--lib', 'es2022', '--typeRoots', resolve('node_modules/@types'), '--types', 'node']],
    [
      'everything at once',
      [
        '--lib',
        'esnext,dom',
        '--typeRoots',
        resolve('node_modules/@types'),
        '--types',
        'node',
        '--exactOptionalPropertyTypes',
      ],
    ],
  ]
  const compiledIn = [surroundings[0], ...repeatsInDeepRun(...surroundings.slice(1))]
  it.each(compiledIn)('compiles with %s, its declarations checked too', (title, options) => {
    const bare = title === 'lib es2022 alone'
    if (bare) writeFileSync(join(project, 'globals.d.ts'), GLOBALS)
    const files = [
      'entry-points.ts',
      ...programs.map((_, at) => `readme-${at}.ts`),
      ...(bare ? ['globals.d.ts'] : []),
    ]
    const compiled = spawnSync(
      join(BIN, 'tsc'),
      [
        '--strict',
        '--target',
        'es2022',
        '--module',
        'nodenext',
        '--skipLibCheck',
        'false',
        '--outDir',
        'built',
        ...options,
        ...files,
      ],
      { cwd: project, encoding: 'utf8' },
    )
    expect(compiled.stdout).toBe('')
    expect(compiled.status).toBe(0)
  })

  it('runs the programs of README.md, as the JavaScript that they compile to', () => {
    const outcomes = runPrograms(
      programs.map((_, at) => `built/readme-${at}.js`),
      project,
    )
    const results = programs.map(({ line }, at) => ({ line, ...outcomes[at]! }))
    expect(results.filter(({ stdout, stderr }) => stdout === '' || stderr !== '')).toEqual([])
  })

  const fenbu = (...args: string[]) => attempt('node_modules/.bin/fenbu', args, project)

  toolChains(() => project)

  it('has the command', () => {
    expect(fenbu('--help')).toMatchObject({ status: 0, stdout: expect.stringContaining('Usage: fenbu') })
    expect(fenbu('--version').stdout.trim()).toBe(manifest.version)
  })

  it('serves the lab, with its protocol code as one module', async () => {
    const lab = await openLab(join(project, 'node_modules/.bin/fenbu'))
    onTestFinished(async () => void (await lab.close()))
    const text = async (path: string) => (await fetch(lab.url + path)).text()
    expect(await text('/')).toContain('/web/lab/page/main.js')
    expect(await text('/web/lab/page/visit.js')).toContain('/build/sim/models/lab/index.js')
    writeFileSync(join(folder, 'lab.mjs'), await text('/build/sim/models/lab/index.js'))
    const program = `
      import { runScenario, SCENARIOS } from './lab.mjs'
      const { scenes } = runScenario(SCENARIOS.find(({ name }) => name === '3pc-split'), { seed: 1, actions: [] })
      console.log(scenes[0].playback.violation.invariant)`
    expect(run('node', ['--input-type=module', '--eval', program], folder)).toContain('all decide alike')
  })

  it('writes the lab as static files, with the same module', () => {
    const site = join(folder, 'lab-site')
    expect(fenbu('lab', '--out', site).status).toBe(0)
    expect(readFileSync(join(site, 'index.html'), 'utf8')).toContain('./web/lab/page/main.js')
    expect(readFileSync(join(site, 'build/sim/models/lab/index.js'), 'utf8')).toBe(
      readFileSync(join(project, 'node_modules/fenbu/dist/bundles/lab.js'), 'utf8'),
    )
  })

  it('passes the flags of fenbu demo to the shop, and its exit code back', () => {
    const { stdout } = fenbu('demo', '--help')
    expect(stdout).toContain('npx fenbu demo --orders 200 --exit')
    expect(stdout).not.toMatch(/npm (start|run)/)
    expect(fenbu('demo', '--orders', 'many')).toMatchObject({
      status: 2,
      stderr: expect.stringMatching(/^--orders is "many".*npx fenbu demo --help\n$/s),
    })
  })

  it('names the packages that the demo lacks, before it starts anything', () => {
    // Node 22.16 and later bring SQLite.
    const flags = process.allowedNodeEnvironmentFlags.has('--no-experimental-sqlite')
      ? ['--no-experimental-sqlite']
      : []
    expect(attempt('node', [...flags, 'node_modules/.bin/fenbu', 'demo'], project)).toMatchObject({
      status: 1,
      stderr: expect.stringMatching(/npm i libsql\n$/),
    })
    const engines = 'postgres://127.0.0.1:1/orders,mysql://127.0.0.1:1'
    expect(fenbu('demo', '--engines', engines, '--mail', 'smtp://127.0.0.1:1/a@example.com')).toMatchObject({
      status: 1,
      stderr: expect.stringMatching(/npm i pg mysql2 nodemailer\n$/),
    })
    expect(existsSync(join(project, '.fenbu/shop'))).toBe(false)
  })
})
