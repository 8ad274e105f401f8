// Plain JavaScript, because `.ci/install-engines` and the benchmark load it without a compiler.
import { execFile, execFileSync, spawn } from 'node:child_process'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { existsSync, readFileSync, renameSync } from 'node:fs'
import { rm, writeFile } from 'node:fs/promises'
import { homedir } from 'node:os'
import { delimiter, join } from 'node:path'
import { promisify } from 'node:util'

const POM = join(import.meta.dirname, 'kafka/pom.xml')
const CLUSTER_ID = 'MkU3OEVBNTcwNTJENDM2Qk'
const START_TIMEOUT_MS = 180_000
/** A broker does not live long enough for the second compiler to pay. */
const JVM = ['-Xmx384m', '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC']

/** Returns the class path of Kafka, which Maven installs on first use. */
export function kafkaClassPath() {
  const hash = createHash('sha256').update(readFileSync(POM)).digest('hex').slice(0, 12)
  const list = join(homedir(), '.cache', 'fenbu-engines', `kafka-${hash}.txt`)
  const read = () => readFileSync(list, 'utf8').trim()
  if (existsSync(list) && read().split(delimiter).every(existsSync)) return read()

  // Another process must not read a list that is half written.
  const written = `${list}.${process.pid}`
  const goal = ['dependency:build-classpath', `-Dmdep.outputFile=${written}`]
  execFileSync('mvn', ['-B', '-q', '-f', POM, ...goal], { stdio: ['ignore', 2, 2] })
  renameSync(written, list)
  return read()
}

/**
 * Starts `count` brokers on the loopback, each of which is also a controller. The id of a broker is its index in `brokers`.
 * `stop` ends them and removes `folder`.
 */
export async function startRealKafka({ count = 1, folder, freePort }) {
  const java = [...JVM, '-cp', kafkaClassPath()]
  const nodes = []
  for (let id = 0; id < count; id++)
    nodes.push({
      id,
      port: await freePort(),
      controllerPort: await freePort(),
      path: join(folder, String(id)),
    })

  const kafka = {
    brokers: nodes.map(({ port }) => `127.0.0.1:${port}`),
    kill: (id) => kill(nodes[id]),
    start: (id) => launch(nodes[id], java),
    async stop() {
      await Promise.all(nodes.map(kill))
      await rm(folder, { recursive: true, force: true })
    },
  }
  try {
    await Promise.all(nodes.map((node) => format(node, nodes, java)))
    await Promise.all(nodes.map((node) => launch(node, java)))
  } catch (error) {
    await kafka.stop()
    throw error
  }
  return kafka
}

/** Creates a topic through an admin client of kafkajs, and waits until the leaders of its partitions answer. */
export async function createTopic(admin, topic, options = {}) {
  // `waitForLeaders` fails if a broker has not yet heard of the topic.
  await admin.createTopics({ topics: [{ topic, ...options }], waitForLeaders: false })
  const giveUpMs = performance.now() + START_TIMEOUT_MS
  for (;;) {
    try {
      return await admin.fetchTopicOffsets(topic)
    } catch (error) {
      if (performance.now() > giveUpMs) throw error
      await new Promise((resolve) => setTimeout(resolve, 50))
    }
  }
}

async function format({ id, port, controllerPort, path }, nodes, java) {
  const properties = `process.roles=broker,controller
node.id=${id}
controller.quorum.voters=${nodes.map((node) => `${node.id}@127.0.0.1:${node.controllerPort}`)}
listeners=PLAINTEXT://127.0.0.1:${port},CONTROLLER://127.0.0.1:${controllerPort}
controller.listener.names=CONTROLLER
log.dirs=${path}
default.replication.factor=${nodes.length}
min.insync.replicas=${Math.min(2, nodes.length)}
offsets.topic.replication.factor=${nodes.length}
offsets.topic.num.partitions=1
group.initial.rebalance.delay.ms=0
auto.create.topics.enable=false
log.cleaner.dedupe.buffer.size=2097152
`
  await writeFile(`${path}.properties`, properties)
  const tool = ['kafka.tools.StorageTool', 'format', '-t', CLUSTER_ID, '-c', `${path}.properties`]
  await promisify(execFile)('java', [...java, ...tool])
}

function launch(node, java) {
  // It must not outlive a run that is killed.
  const command = ['--pdeathsig', 'KILL', 'java', ...java, 'kafka.Kafka', `${node.path}.properties`]
  node.child = spawn('/usr/bin/setpriv', command, { stdio: ['ignore', 'ignore', 'pipe'] })

  let log = ''
  return new Promise((resolve, reject) => {
    const fail = () => reject(new Error(`Kafka did not start on port ${node.port}: ${log}`))
    setTimeout(fail, START_TIMEOUT_MS).unref()
    node.child.once('exit', fail)
    node.child.stderr.on('data', (chunk) => {
      log = log.slice(-2_000) + chunk
      if (log.includes('Kafka Server started')) resolve()
    })
  })
}

async function kill({ child }) {
  if (child === undefined || child.exitCode !== null || child.signalCode !== null) return
  child.kill('SIGKILL')
  await once(child, 'exit')
}
