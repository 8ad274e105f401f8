// Projects of the real `nest new`, with their own compiler options, `main.ts`, instrumentation and test runner.
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { delimiter, join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { freePort } from '../free-port.ts'
import { sharedPostgres } from '../interop/shared-engines.ts'
import { thirdPartyPackage } from '../interop/third-party.ts'
import { packCopy, env as shellEnv } from '../packaging/empty-project.ts'
import { guideSamples } from './guide-samples.ts'

const INSTALL_MS = 1_200_000
const RUN_MS = 300_000
const WAIT = { timeout: 60_000 }
const NPM = '--no-audit --no-fund --ignore-scripts --prefer-offline'
/** The CLI of Nest 12 needs Node 22.22. npm installs this binary on Linux x64; elsewhere the test must run on such a Node. */
const NODE_24 = resolve('test/interop/node_modules/node-24/bin')

const PROJECTS = [
  { major: 11, flags: '--strict', packages: '@nestjs/config@4', testFlags: '--runInBand', isObserved: false },
  {
    major: 12,
    flags: '--observe --skip-skills --no-interactive',
    packages: '@nestjs/config@12',
    testFlags: '--no-file-parallelism --hookTimeout=60000',
    isObserved: true,
  },
]

const folder = mkdtempSync(join(tmpdir(), 'fenbu-nest-new-'))
const { programs, fragments } = guideSamples()
const telemetryPaths = []
const collector = createServer((request, response) => {
  telemetryPaths.push(request.url)
  request.resume().on('end', () => response.end('{}'))
})
let tarball = ''
let env = {}

beforeAll(async () => {
  // This installs all packages of test/interop, including Node 24.
  await thirdPartyPackage('typeorm')
  tarball = packCopy(folder)
  await once(collector.listen(0, '127.0.0.1'), 'listening')
  env = {
    ...shellEnv,
    PATH: `${NODE_24}${delimiter}${shellEnv.PATH}`,
    NO_COLOR: '1',
    DATABASE_URL: (await sharedPostgres()).url,
    OBSERVE_ENDPOINT: `http://127.0.0.1:${collector.address().port}`,
    OBSERVE_APP_KEY: 'test',
    OBSERVE_APP_SECRET: 'test',
  }
}, INSTALL_MS)

afterAll(() => {
  collector.close()
  rmSync(folder, { recursive: true, force: true })
})

describe.each(PROJECTS)(
  'a project of nest new $major',
  { timeout: RUN_MS },
  ({ major, flags, packages, testFlags, isObserved }) => {
    const project = join(folder, `shop${major}`)

    beforeAll(async () => {
      await run(
        `npm exec --yes ${NPM} -- @nestjs/cli@${major} new shop${major} --skip-git --skip-install -p npm ${flags}`,
        folder,
      )
      const nest = `@nestjs/microservices@${major} @nestjs/typeorm@${major} ${packages}`
      await run(
        `npm install ${NPM} ${tarball} ${nest} typeorm pg libsql class-validator class-transformer`,
        project,
      )

      addShop(project, isObserved)
      addGuide(project, isObserved)
      await run('npm run build', project)
    }, INSTALL_MS)

    it("prints the documented output of the guide's programs", async () => {
      for (const [at, { title, output }] of programs.entries())
        expect(await run(`node dist/guide/program-${at}.js`, project), title).toBe(output)
    })

    it('passes its own test and those of the shop in the generated test setup', async () => {
      expect(await run(`npm run test:e2e -- --testTimeout=60000 ${testFlags}`, project)).toMatch(
        /Tests:? +4 passed/,
      )
    })

    it('serves from the built main.ts, and finishes a message at SIGTERM', async () => {
      const port = await freePort()
      telemetryPaths.length = 0
      const main = spawn('node', ['dist/main.js'], { cwd: project, env: { ...env, PORT: String(port) } })
      onTestFinished(() => void main.kill('SIGKILL'))
      const closed = once(main, 'close')
      let output = ''
      for (const stream of [main.stdout, main.stderr]) stream.on('data', (chunk) => (output += chunk))
      const get = async (path) => {
        const response = await fetch(`http://127.0.0.1:${port}/${path}`)
        return `${response.status} ${await response.text()}`
      }
      await expect.poll(() => get('ready').catch(() => output), WAIT).toBe('200 up')

      expect(await get('items')).toBe('200 ["HHKB","mouse"]')
      expect(await get('take')).toBe('409 {"statusCode":409,"message":"sold out"}')
      expect(await get('stranger')).toMatch(/^403 /)
      expect(await get('refund')).toBe('200 ')
      await expect.poll(() => get('stored'), WAIT).toBe('200 {"refund":true,"report":true}')
      if (isObserved) await expect.poll(() => telemetryPaths, WAIT).toContain('/applications/telemetry')

      await get('jobs')
      for (const line of ['invoice for order 7', 'job started'])
        await expect.poll(() => output, WAIT).toContain(line)
      main.kill('SIGTERM')
      await expect.poll(() => get('ready'), WAIT).toBe('200 down')
      main.stdin.end('continue')
      await closed
      expect(output).toMatch(/job finished.*provider destroyed/s)
      expect(output).not.toMatch(/ERROR|type=Fenbu/)
    })
  },
)

/** Makes the changes that the guide asks for, and keeps the server and the telemetry on loopback. */
function addShop(project, isObserved) {
  const edit = (file, text, replacement) => {
    const source = readFileSync(join(project, file), 'utf8')
    expect(source, file).toContain(text)
    writeFileSync(join(project, file), source.replaceAll(text, replacement))
  }

  cpSync('test/nestjs/generated', project, { recursive: true })
  writeFileSync(join(project, '.env'), 'STOCK_TOKEN=from-dotenv\n')
  edit(
    'src/app.module.ts',
    '@Module({\n  imports: [',
    "import { ShopModule } from './shop.module.js';\n$&ShopModule,",
  )
  edit(
    'src/main.ts',
    'app.listen(process.env.PORT ?? 3000',
    "app.enableShutdownHooks().listen(process.env.PORT!, '127.0.0.1'",
  )

  expect(readFileSync(join(project, 'src/main.ts'), 'utf8').includes('instrument:')).toBe(isObserved)
  if (isObserved)
    edit(
      'src/app.module.ts',
      'ObserveModule.forRoot({',
      `$& endpoint: '${env.OBSERVE_ENDPOINT}', flushInterval: 1000,`,
    )

  // The Jest of a CommonJS project does not find a TypeScript file under the extension `.js`.
  if (JSON.parse(readFileSync(join(project, 'package.json'), 'utf8')).type !== 'module')
    for (const file of ['src/app.module.ts', 'src/shop.module.ts', 'test/shop.e2e-spec.ts'])
      edit(file, ".js'", "'")
}

/** A fragment is named after its first exported class. A program gets the instrumentation of `main.ts`. */
function addGuide(project, isObserved) {
  const write = (name, code) => writeFileSync(join(project, `src/guide/${name}.ts`), code)
  const observed = (code) =>
    `import { createObserveModule } from '@nestjs/observe'\n${code}`.replace(
      'createApplicationContext(AppModule, {',
      '$& instrument: createObserveModule().ObserveInstrument,',
    )

  mkdirSync(join(project, 'src/guide'))
  for (const [at, { code }] of fragments.entries())
    write(/export class (\w+)/.exec(code)?.[1] ?? `fragment-${at}`, code)
  for (const [at, { code }] of programs.entries()) write(`program-${at}`, isObserved ? observed(code) : code)
}

/** Returns the output of a command that must succeed. It does not block, because the collector is in this process. */
async function run(line, cwd) {
  const [command, ...args] = line.split(' ')
  const { stdout, stderr } = await promisify(execFile)(command, args, {
    cwd,
    env,
    timeout: INSTALL_MS,
  }).catch((error) => expect.fail(`${error.message}${error.stdout}`))
  return stdout + stderr
}
