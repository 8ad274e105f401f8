import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

const DIST = new URL('../../../dist/', import.meta.url)
/** Ends the server with its cell, also if that is killed. */
const END_WITH_PARENT = `data:text/javascript,setInterval(() => process.ppid === ${process.pid} || process.exit(), 1000).unref()`
const PROGRAM = `
  const [entry, data, file] = process.argv.slice(2)
  import(entry)
    .then(({ startServer }) => startServer({ data, port: 0, ...require(file) }))
    .then(({ url }) => console.log(url))`

export const MIB = 2 ** 20

export const listOf = (length, entryOf) => Array.from({ length }, (_, at) => entryOf(at))

const jsonOf = (value) => (typeof value === 'string' ? value : JSON.stringify(value))

/** A server process with a small heap. */
export class SmallServer {
  address
  log = ''
  #directory = mkdtempSync(join(tmpdir(), 'server-'))
  #data = join(this.#directory, 'data')
  #heapMib
  #flags
  #args
  #child
  #closed

  constructor({ heapMib = 256, flags = [] }) {
    this.#heapMib = heapMib
    this.#flags = flags
  }

  /** Returns the path of a file with this text, or with this value as JSON. */
  file(content) {
    const path = join(this.#directory, 'input.json')
    writeFileSync(path, jsonOf(content))
    return path
  }

  /** Runs `fenbu server`. Rejects with its log if it exits. */
  start(...flags) {
    const main = fileURLToPath(new URL('cli/main.js', DIST))
    this.#args = [main, 'server', '--port', '0', '--data', this.#data, ...this.#flags, ...flags]
    return this.restart()
  }

  /** Runs a program that calls `startServer`. */
  startWith(options) {
    const program = join(this.#directory, 'program.cjs')
    writeFileSync(program, PROGRAM)
    this.#args = [program, `${DIST}server/index.js`, this.#data, this.file(options)]
    return this.restart()
  }

  /** Kills the process, and starts it with the same arguments. */
  async restart() {
    await this.close()
    const node = [`--max-old-space-size=${this.#heapMib}`, '--import', END_WITH_PARENT]
    this.#child = spawn(process.execPath, [...node, ...this.#args], { stdio: ['ignore', 'pipe', 'pipe'] })
    this.#closed = once(this.#child, 'close')
    this.log = ''
    this.#child.stderr.on('data', (text) => {
      this.log += text
    })

    const exited = this.#closed.then(([, signal]) => {
      throw new Error(signal ? `the server crashed with ${signal}` : this.log)
    })
    const [line] = await Promise.race([once(this.#child.stdout, 'data'), exited])
    this.address = /127\.0\.0\.1:\d+/.exec(line)[0]
  }

  /** Calls the management API. Rejects with the status and the body of a refusal. */
  async request(route, body) {
    const [method, path] = route.split(' ')
    const headers = { authorization: `Basic ${btoa('guest:guest')}`, connection: 'close' }
    const response = await fetch(`http://${this.address}/api/${path}`, {
      method,
      headers,
      body: jsonOf(body),
    })
    const text = await response.text()
    if (!response.ok) throw new Error(`${response.status} ${text}`)
    return text && JSON.parse(text)
  }

  async close() {
    this.#child?.kill('SIGKILL')
    await this.#closed
  }
}
