import { type SpawnSyncReturns, spawnSync } from 'node:child_process'
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { codeBlocks, linkedFiles } from '../docs/markdown.ts'
import { runPrograms } from '../docs/run-programs.ts'
import { effort } from '../effort.ts'

const BIN = resolve('node_modules/.bin')
const manifest = JSON.parse(readFileSync('package.json', 'utf8')) as {
  version: string
  exports: Record<string, unknown>
  scripts: Record<string, string>
  dependencies: Record<string, string>
}
const doors = Object.keys(manifest.exports)
  .filter((path) => path !== './package.json')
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
  let project: string
  let tarball: string

  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), 'fenbu-pack-'))
    run('npm', ['pack', '--ignore-scripts', '--silent', '--pack-destination', folder])
    tarball = join(folder, readdirSync(folder).find((name) => name.endsWith('.tgz'))!)
    project = mkdtempSync(join(folder, 'project-'))
    writeFileSync(join(project, 'package.json'), '{ "private": true, "type": "module" }')
    run(
      'npm',
      ['install', '--ignore-scripts', '--no-audit', '--no-fund', '--prefer-offline', '--silent', tarball],
      project,
    )
    programs.forEach(({ code }, at) => {
      writeFileSync(join(project, `readme-${at}.ts`), code)
    })
    const imports = doors.map((door, at) => `import * as door${at} from '${door}'\nexport { door${at} }`)
    writeFileSync(join(project, 'doors.ts'), imports.join('\n'))
  })

  afterAll(() => rmSync(folder, { recursive: true, force: true }))

  it('needs no install script, and brings only what it declares', () => {
    expect(
      Object.keys(manifest.scripts).filter((name) => /^(pre|post)?(install|prepare)$/.test(name)),
    ).toEqual([])
    const installed = readdirSync(join(project, 'node_modules')).filter((name) => !name.startsWith('.'))
    const declared = Object.keys(manifest.dependencies).map((name) => name.split('/')[0]!)
    expect(installed.sort()).toEqual([...new Set([...declared, 'fenbu'])].sort())
  })

  it('holds what was built and its sources, and nothing that was left lying about', () => {
    const files = readdirSync(join(project, 'node_modules/fenbu'), { recursive: true }) as string[]
    const inPackage = join(project, 'node_modules/fenbu')
    const { stdout } = run('node', [
      'scripts/remove-stale.js',
      join(inPackage, 'dist'),
      join(inPackage, 'src'),
    ])
    expect(stdout, 'sources were deleted since dist was made; `npm run build` removes what they left').toBe(
      '',
    )
    // Scenarios are text that the pages link to.
    expect(files.filter((path) => /\.tsbuildinfo$|^test\/.*\.ts$/.test(path))).toEqual([])
    expect(files).toEqual(expect.arrayContaining(['README.md', 'README.zh-CN.md', 'dist/cli/main.js']))
  })

  it('holds every page that its pages link to', () => {
    const inPackage = join(project, 'node_modules/fenbu')
    const pages = (readdirSync(inPackage, { recursive: true }) as string[]).filter((path) =>
      /\.md$/.test(path),
    )
    expect(pages).toEqual(
      expect.arrayContaining(['README.md', 'docs/guide/governance.md', 'src/rpc/README.md']),
    )
    const missing = pages.flatMap((page) =>
      linkedFiles(join(inPackage, page)).filter((target) => !existsSync(target)),
    )
    expect(missing).toEqual([])
  })

  it('starts its servers from the files in which the modules of their threads are joined', () => {
    const dist = join(project, 'node_modules/fenbu/dist')
    run('node', ['scripts/join.js', dist])
    for (const main of [
      'host/disk/disk-thread-main.js',
      'server/embedded-server-main.js',
      'server/running-server.js',
    ])
      rmSync(join(dist, main))
    const program = `
      import { startServer } from 'fenbu/testing'
      const server = await startServer()
      console.log(server.url)
      await server.close()`
    const { stdout } = run('node', ['--input-type=module', '--eval', program], project)
    expect(stdout).toMatch(/^fenbu:\/\//)
    expect(run('node_modules/.bin/fenbu', ['--version'], project).stdout.trim()).toBe(manifest.version)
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
  // The one that has least, and with all tests each.
  const compiledIn = effort < 1 ? surroundings.slice(0, 1) : surroundings
  it.each(compiledIn)('compiles with %s, its declarations checked too', (title, options) => {
    const bare = title === 'lib es2022 alone'
    if (bare) writeFileSync(join(project, 'globals.d.ts'), GLOBALS)
    const files = [
      'doors.ts',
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
    const told = programs.map(({ line }, at) => ({ line, ...outcomes[at]! }))
    expect(told.filter(({ stdout, stderr }) => stdout === '' || stderr !== '')).toEqual([])
  })

  it('has a command', () => {
    const help = spawnSync(join(project, 'node_modules/.bin/fenbu'), ['--help'], { encoding: 'utf8' })
    expect(help.stdout).toContain('Usage: fenbu')
    expect(help.status).toBe(0)
  })
})

function run(command: string, args: readonly string[], cwd?: string): SpawnSyncReturns<string> {
  const ended = spawnSync(command, args, { cwd, encoding: 'utf8' })
  expect(ended.status, `${command} ${args.join(' ')}: ${ended.stderr}`).toBe(0)
  return ended
}
