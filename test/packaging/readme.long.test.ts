// Follows the README, the getting-started guide and the pages of the install and the examples as a new user does. The Chinese
// pages have the same commands (translation.test.ts). The tests run in order: later ones use the tarball and the projects of
// earlier ones. In the gate, which has just installed, compiled and packed its own clone, they use its results.
import { createHash } from 'node:crypto'
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { codeBlocks } from '../docs/markdown.ts'
import { repeatsInDeepRun } from '../effort.ts'
import { clientOf } from '../tools/console/client.ts'
import {
  cloneWorkingTree,
  commitFolder,
  expectDemoSucceeded,
  gateTarball,
  installedFiles,
  run,
} from './empty-project.ts'
import { PageCommands } from './page-commands.ts'

const GUIDE = 'docs/guide/getting-started.md'
const { version } = JSON.parse(readFileSync('package.json', 'utf8'))
const INSTALL = 'docs/guide/install.md'
const EXAMPLES = 'docs/guide/examples.md'
const PACK = 'npm ci && npm pack --quiet'
const START = 'npm ci && npm start'

/** For a command that installs the build tools and compiles the whole package, while other test files use both cores. */
const COMPILES = { timeout: 900_000 }

const home = mkdtempSync(join(tmpdir(), 'fenbu-readme-'))
const clone = join(home, 'fenbu')
const shopClone = gateTarball ? process.cwd() : clone
const projects = { tarball: join(home, 'shop'), 'git URL': join(home, 'project') }
const commands = new PageCommands(['README.md', GUIDE, INSTALL, EXAMPLES], clone, {
  XDG_CACHE_HOME: join(home, 'cache'),
  npm_config_prefer_offline: 'true',
})
if (gateTarball) commands.shorten(START, 'npm start')

const lastLine = (stdout: string) => JSON.parse(stdout.trimEnd().split('\n').at(-1)!)

const digests = (project: string) =>
  installedFiles(project)
    .filter((path) => !gateTarball || path !== 'package.json')
    .map((path) => {
      const content = readFileSync(join(project, 'node_modules/fenbu', path))
      return `${path} ${createHash('sha256').update(content).digest('hex')}`
    })

/**
 * Creates the repository of the git URL from the gate's tarball. It has no `dist` until the real `prepare` script has run its
 * `prepack`, which copies the packed files instead of compiling them again.
 */
function commitPackedFiles(): void {
  mkdirSync(clone)
  run('tar', ['-xzf', gateTarball, '--strip-components=1'], clone)
  renameSync(join(clone, 'dist'), join(clone, 'packed'))
  cpSync('scripts/prepare.js', join(clone, 'scripts/prepare.js'))
  run('npm', ['pkg', 'set', 'scripts.prepack=cp -R packed/. dist'], clone)
  run('npm', ['pkg', 'delete', 'devDependencies', 'workspaces', 'scripts.postpack'], clone)
  commitFolder(clone)
}

beforeAll(() => (gateTarball ? commitPackedFiles() : cloneWorkingTree(clone)))

afterAll(() => rmSync(home, { recursive: true, force: true }))

describe('in a new clone', () => {
  it('npm start says that it is compiling, and runs the shop until Ctrl-C', COMPILES, async () => {
    const shop = commands.start(/^npm ci && npm start$/, shopClone)
    const [, url] = await shop.printed(/curl .*(http:\/\/127\.0\.0\.1:\d+)\/orders/)
    expect(shop.stderr()).toMatch(/^compiling/im)
    expect(await (await fetch(url!)).text()).toContain('<html')
    const response = await fetch(`${url}/orders`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ item: 'HHKB键盘' }),
    })
    expect(await response.json()).toMatchObject({ item: 'HHKB键盘', status: 'confirmed' })
    const [, link] = await shop.printed(/in the console:\s+(http:\S+)\n/)
    expect(await (await fetch(link!)).text()).toContain('<html')
    await shop.signal('SIGINT')
    expect(shop.stdout()).toContain('server drained')
  })

  it('the shop takes 200 orders while providers are killed, and passes its audit', async () => {
    const result = lastLine(await commands.run(/^npm start -- /, shopClone))
    expect(result).toMatchObject({ accepted: 200, failed: 0 })
    expect(result.killed).not.toEqual([])
    expect(lastLine(await commands.run(/^npm run shop:audit/, shopClone))).toMatchObject({
      stored: 200,
      missing: 0,
      duplicates: 0,
      soldPlusLeftMinusInitial: 0,
    })
  })

  // The gate has run this command in its own clone, and its tarball is installed below.
  if (gateTarball) {
    beforeAll(() => cpSync(gateTarball, join(clone, `fenbu-${version}.tgz`)))
    return
  }

  it(
    'npm pack builds the tarball, and lists neither the files that it packs nor those that it removes',
    COMPILES,
    async () => {
      run('git', ['clean', '-dffxq'], clone)
      expect(existsSync(join(clone, 'dist'))).toBe(false)
      const pack = commands.start(/npm pack/, clone)
      expect(await pack.ended, pack.transcript()).toBe(0)
      expect(pack.transcript()).not.toMatch(/\.cjs$/m)
    },
  )
})

describe('in an empty project', () => {
  it('the tarball installs under strict-allow-scripts, with its script denied', async () => {
    await commands.run(/^mkdir shop/, home)
    await commands.run(/^npm init/, projects.tarball)
    const manifest = join(projects.tarball, 'package.json')
    const denial = codeBlocks(INSTALL).find(({ language }) => language === 'json')!
    const { allowScripts } = JSON.parse(
      denial.code.replace('VERSION', version).replace('/path/to/fenbu', clone),
    )
    writeFileSync(manifest, JSON.stringify({ ...JSON.parse(readFileSync(manifest, 'utf8')), allowScripts }))
    await commands.run(/^npm i \S+\.tgz$/, projects.tarball, { npm_config_strict_allow_scripts: 'true' })
  })

  it('the git URL installs the same files', COMPILES, async () => {
    mkdirSync(projects['git URL'])
    writeFileSync(join(projects['git URL'], 'package.json'), '{}')
    await commands.run(/allow-git/, projects['git URL'])
    await commands.run(/^npm i git\+/, projects['git URL'])
    expect(digests(projects['git URL'])).toEqual(digests(projects.tarball))
  })

  it.each(Object.keys(projects))('the lockfile records no install script of fenbu from the %s', (source) => {
    const { packages } = JSON.parse(readFileSync(join(projects[source], 'package-lock.json'), 'utf8'))
    expect(packages['node_modules/fenbu']).not.toHaveProperty('hasInstallScript')
  })

  describe.each(['tarball', ...repeatsInDeepRun('git URL')])('after the install from the %s', (source) => {
    const project = projects[source]

    it("the README's example runs", async () => {
      const example = codeBlocks('README.md').find(({ language }) => language === 'ts')!
      writeFileSync(join(project, 'example.mts'), example.code)
      await commands.run(/^npm i -D typescript/, project)
      expect(await commands.run(/example\.mts/, project)).toMatch(/id: '\d+', item: 'HHKB键盘'/)
    })

    it('the demo runs', async () => {
      await commands.run(/^npm i libsql/, project)
      expectDemoSucceeded(await commands.run(/^npx fenbu demo/, project))
    })
  })

  it('the getting-started guide leads to two services in separate processes', async () => {
    const project = projects.tarball
    for (const { code } of codeBlocks(GUIDE).filter(({ language }) => language === 'typescript'))
      writeFileSync(join(project, /^\/\/ (\S+)/.exec(code)![1]!), code)
    await commands.run(/^npx tsc .* stock\.mts/, project)

    const server = commands.start(/^npx fenbu server/, project)
    await server.printed(/fenbu:\/\/127\.0\.0\.1:7430/)
    const stock = commands.start(/^node stock/, project)
    const order = commands.start(/^node order/, project)
    await stock.printed(/stock is ready/)
    await order.printed(/order is ready/)

    expect(await commands.run(/^node buy/, project)).toMatch(/^order \d+ placed, 1 left\n$/)
    await order.printed(/delivering keyboard for order \d+/)
    expect(await commands.run(/^node buy/, project)).toBe('sold out, 1 left\n')

    expect(await commands.run(/^npx fenbu services/, project)).toMatch(/order.*stock/s)
    expect(await commands.run(/^npx fenbu describe/, project)).toContain('buy')
    expect(JSON.parse(await commands.run(/^npx fenbu call/, project))).toMatchObject({ left: 0 })

    const web = commands.start(/^npx fenbu console/, project)
    const page = clientOf((await web.printed(/(http:\S+)\n/))[1]!)
    expect(await (await fetch(page.origin)).text()).toContain('<html')
    const rows = (view) => async () => (await page.view(view)).items
    await expect.poll(rows('services')).toMatchObject([{ name: 'order' }, { name: 'stock' }])
    await expect.poll(rows('queues')).toMatchObject([{ consumers: 1 }])
    await expect.poll(rows('locks')).toMatchObject([{ name: expect.stringMatching(/^worker:order:/) }])
    await web.signal('SIGINT')

    // A second stock service has its own stock, and takes the calls when the first has stopped.
    const second = commands.start(/^node stock/, project)
    await second.printed(/stock is ready/)
    expect(await stock.signal('SIGINT')).toBe(0)
    expect(await commands.run(/^node buy/, project)).toMatch(/^order \d+ placed, 1 left\n$/)

    expect(await Promise.all([second.signal('SIGINT'), order.signal('SIGINT')])).toEqual([0, 0])
    await server.signal('SIGINT')
    expect(existsSync(join(project, 'fenbu-data'))).toBe(true)
  })
})

it('every command of the four pages has run, except those that the gate runs itself', () => {
  expect(commands.notRun).toEqual(['npm ci && npm test', ...(gateTarball ? [PACK] : [])])
  const gate = readFileSync('.ci/run', 'utf8')
  expect(gate).toContain(`${START} -- --help >/dev/null && npm pack --quiet`)
  expect(gate).toMatch(/^\s*step 'npm test' npm test$/m)
})
