// Builds and starts the Java peers. They listen on loopback only.
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { hostname, tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'

const run = promisify(execFile)
const here = fileURLToPath(new URL('.', import.meta.url))
/** Flags for a fast start. */
const JVM = ['-XX:TieredStopAtLevel=1', '-Xshare:auto', '-XX:+UseSerialGC']

/**
 * 127.0.0.1 as one number. Dubbo refuses to bind to the usual spelling, and as a consumer replaces it by the machine's
 * network address.
 */
export const LOOPBACK = '2130706433'

/** The tested versions of Dubbo, newest first, each with a version of Curator that it can use. */
export const DUBBO_VERSIONS = { '3.3.4': '5.7.1', '3.2.16': '5.7.1', '2.7.23': '4.3.0' }

/**
 * Starts the Dubbo peer. `registry` is the `host:port` of ZooKeeper or a fenbu server, or the URL of Nacos. `settings` may
 * have `group`, `mode`, `token`, `tag` and `threads`.
 */
export async function startDubboPeer(
  registry,
  { version = Object.keys(DUBBO_VERSIONS)[0], ...settings } = {},
) {
  const [triplePort, dubboPort] = await freePorts(2)
  const flags = [
    '-Xmx256m',
    `-DDUBBO_IP_TO_BIND=${LOOPBACK}`,
    `-DDUBBO_IP_TO_REGISTRY=${LOOPBACK}`,
    ...Object.entries(settings).map(([name, value]) => `-Dpeer.${name}=${value}`),
    // Before 3.3, Hessian reads the private fields of JDK classes by reflection.
    ...(version < '3.3' ? ['lang', 'math', 'util', 'util.concurrent.atomic'] : []).map(
      (name) => `--add-opens=java.base/java.${name}=ALL-UNNAMED`,
    ),
  ]
  const variant = {
    target: `target/${version}`,
    properties: [`-Ddubbo.version=${version}`, `-Dcurator.version=${DUBBO_VERSIONS[version]}`],
  }
  const address = registry.startsWith('nacos:') ? dubboUrlOf(nacosSettingsOf(registry)) : registry
  const args = ['demo.DubboPeer', address, triplePort, dubboPort]
  return { ...(await start('dubbo', [...flags, ...args], variant)), triplePort, dubboPort }
}

/**
 * Starts the Spring Cloud peer. `discovery` is `zookeeper`, `consul` or `eureka` with its `host:port` as `address`, or
 * `nacos` with its URL. `more` has further Spring properties.
 */
export async function startSpringPeer(discovery, given, more = {}) {
  const nacos = discovery === 'nacos' ? nacosSettingsOf(given) : undefined
  const address = nacos?.['server-addr'] ?? given
  const [port] = await freePorts(1)
  const [host, registryPort] = address.split(':')
  const settings = {
    'spring.application.name': 'inventory',
    'spring.main.banner-mode': 'off',
    'server.address': '127.0.0.1',
    'server.port': port,
    'spring.cloud.zookeeper.enabled': discovery === 'zookeeper',
    'spring.cloud.zookeeper.connect-string': address,
    'spring.cloud.zookeeper.discovery.instance-host': '127.0.0.1',
    'spring.cloud.consul.enabled': discovery === 'consul',
    'spring.cloud.consul.host': host,
    'spring.cloud.consul.port': registryPort,
    'spring.cloud.consul.discovery.hostname': '127.0.0.1',
    'spring.cloud.consul.discovery.health-check-path': '/stock/health',
    'spring.cloud.consul.discovery.health-check-interval': '1s',
    'eureka.client.enabled': discovery === 'eureka',
    'eureka.client.service-url.defaultZone': `http://${address}/eureka`,
    'eureka.instance.hostname': '127.0.0.1',
    'eureka.instance.ip-address': '127.0.0.1',
    'spring.cloud.nacos.discovery.enabled': discovery === 'nacos',
    'spring.cloud.nacos.discovery.ip': '127.0.0.1',
    ...Object.fromEntries(
      Object.entries(nacos ?? {}).map(([name, value]) => [`spring.cloud.nacos.discovery.${name}`, value]),
    ),
    ...more,
  }
  return { ...(await startSpringBoot('spring', 'demo.SpringPeer', settings)), port }
}

/** The parts of `nacos://user:password@host:port/namespace`, under the names that Java uses. */
function nacosSettingsOf(url) {
  const { host, username, password, pathname } = new URL(url)
  const settings = { 'server-addr': host, username, password, namespace: pathname.slice(1) }
  return Object.fromEntries(Object.entries(settings).filter(([, value]) => value !== ''))
}

function dubboUrlOf({ 'server-addr': address, ...parameters }) {
  return `nacos://${address}?${new URLSearchParams(parameters)}`
}

/** Starts a single Eureka server, by default on a free port. `more` has further Spring properties. */
export async function startEurekaServer(more = {}) {
  const port = more['server.port'] ?? (await freePorts(1))[0]
  const settings = {
    'spring.main.banner-mode': 'off',
    'server.address': '127.0.0.1',
    'server.port': port,
    'eureka.instance.hostname': '127.0.0.1',
    'eureka.client.register-with-eureka': false,
    'eureka.client.fetch-registry': false,
    // Its own address, so that it has no peer to replicate to.
    'eureka.client.service-url.defaultZone': `http://127.0.0.1:${port}/eureka/`,
    'eureka.server.my-url': `http://127.0.0.1:${port}/eureka/`,
    ...more,
  }
  const server = await startSpringBoot('eureka', 'demo.EurekaServer', settings)
  return { ...server, port, url: `eureka://127.0.0.1:${port}` }
}

function startSpringBoot(module, mainClass, settings) {
  const args = Object.entries(settings).map(([name, value]) => `--${name}=${value}`)
  return start(module, ['-Xmx192m', mainClass, ...args])
}

async function start(module, args, variant) {
  const classPath = await build(module, variant)
  const home = mkdtempSync(join(tmpdir(), 'fenbu-java-'))
  writeFileSync(join(home, 'hosts'), `127.0.0.1 localhost ${hostname()}\n`)
  const settings = [
    `-Duser.home=${home}`,
    `-Djava.io.tmpdir=${home}`,
    `-Djdk.net.hosts.file=${join(home, 'hosts')}`,
    '-Dfile.encoding=UTF-8',
    '-Dstdout.encoding=UTF-8',
  ]
  const child = spawn('java', [...JVM, ...settings, '-cp', classPath, ...args])
  const exited = once(child, 'close').finally(() => rmSync(home, { recursive: true, force: true }))
  const waiting = []
  let log = ''
  const answer = () =>
    Promise.race([
      new Promise((resolve) => waiting.push(resolve)),
      exited.then(() => Promise.reject(new Error(`the ${module} peer has exited:\n${log}`))),
    ])
  for (const input of [child.stdout, child.stderr])
    createInterface({ input }).on('line', (line) => {
      if (line.startsWith('= ')) waiting.shift()?.(line.slice(2))
      else log = `${log}${line}\n`.slice(-6_000)
    })
  await answer()
  return {
    /** Sends a command, and resolves with the answer. */
    ask(command) {
      child.stdin.write(`${command}\n`)
      return answer()
    },
    pid: child.pid,
    log: () => log,
    async kill() {
      child.kill('SIGKILL')
      await exited
    },
  }
}

/** Lets Maven resolve the dependencies, compiles what has changed, and returns the class path. */
async function build(module, { target = 'target', properties = [] } = {}) {
  const folder = join(here, module)
  const list = join(folder, target, 'classpath.txt')
  if (isOutdated(list, [join(folder, 'pom.xml')])) {
    const goal = ['dependency:build-classpath', `-Dmdep.outputFile=${list}`, ...properties]
    const env = { MAVEN_OPTS: JVM.join(' '), ...process.env }
    await run('mvn', ['-B', '-q', ...goal, '-Dmdep.regenerateFile'], { cwd: folder, env })
  }
  const classes = join(folder, target, 'classes')
  const classPath = classes + delimiter + readFileSync(list, 'utf8').trim()
  const sourceFolder = join(folder, 'src/main/java/demo')
  const sources = readdirSync(sourceFolder).map((name) => join(sourceFolder, name))
  if (isOutdated(join(classes, 'demo'), sources)) {
    rmSync(classes, { recursive: true, force: true })
    const flags = [...JVM.map((flag) => `-J${flag}`), '-encoding', 'UTF-8', '-proc:none']
    await run('javac', [...flags, '-cp', classPath, '-d', classes, ...sources])
  }
  return classPath
}

function isOutdated(output, inputs) {
  return !existsSync(output) || inputs.some((input) => statSync(input).mtimeMs > statSync(output).mtimeMs)
}

async function freePorts(count) {
  const servers = Array.from({ length: count }, () => createServer().listen(0, '127.0.0.1'))
  await Promise.all(servers.map((server) => once(server, 'listening')))
  const ports = servers.map((server) => server.address().port)
  await Promise.all(servers.map((server) => once(server.close(), 'close')))
  return ports
}
