// Builds examples/tickets against the packed package, and runs its processes behind a round-robin load balancer.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, symlinkSync } from 'node:fs'
import { request } from 'node:http'
import { join, resolve } from 'node:path'
import { expect, vi } from 'vitest'
import { freePort } from '../free-port.ts'
import { thirdPartyPackage } from '../interop/third-party.ts'
import { env, installInEmptyProject, packCopy, run } from '../packaging/empty-project.ts'

const START_MS = 120_000

/** Compiles the example in strict mode, and returns its directory. */
export async function buildExample(folder) {
  // Node finds the packages of test/interop in the project's parent directory.
  await thirdPartyPackage('@hono/node-server')
  symlinkSync(resolve('test/interop/node_modules'), join(folder, 'node_modules'))
  const project = installInEmptyProject(folder, packCopy(folder))
  for (const path of ['package.json', 'tsconfig.json', 'src'])
    cpSync(join('examples/tickets', path), join(project, path), { recursive: true })
  for (const name of ['zod', 'ioredis'])
    symlinkSync(resolve('node_modules', name), join(project, 'node_modules', name))
  run(resolve('node_modules/.bin/tsc'), [], project)
  return project
}

export class Deployment {
  /** Every process that was started, also those that have ended. */
  instances = []
  /** The gateways to which the load balancer sends requests. */
  #gateways = []
  #turn = 0
  #project
  #settings

  constructor(project, settings) {
    this.#project = project
    this.#settings = settings
  }

  /** Runs a script to its end. */
  async execute(...args) {
    const script = this.#spawn('script', args)
    expect(await script.ended, script.output).toBe(0)
  }

  async start(role) {
    const ports = { PORT: await freePort(), ADMIN_PORT: await freePort() }
    const instance = Object.assign(this.#spawn(role, [`dist/${role}.js`], ports), ports)
    await vi.waitFor(() => expect(instance.output).toContain(`${role} is ready`), START_MS)
    if (role === 'gateway') this.#gateways.push(instance)
    return instance
  }

  /** Takes a gateway out of the load balancer, and then lets the process drain. Returns its exit code. */
  async stop(instance) {
    if (this.#remove(instance)) {
      // A port that closes resets the connections that it has not accepted yet. They are accepted in order, so this one is the last.
      const last = await send(instance.PORT, '/')
      await last.toArray()
    }
    instance.child.kill('SIGTERM')
    return instance.ended
  }

  async kill(instance) {
    instance.child.kill('SIGKILL')
    await instance.ended
    this.#remove(instance)
  }

  running(role) {
    return this.instances.filter(
      (each) => each.role === role && each.child.exitCode === null && each.child.signalCode === null,
    )
  }

  /** Sends a request to the next gateway, and repeats nothing. Returns the response when its headers have arrived. */
  send(path, options) {
    return send(this.#gateways[this.#turn++ % this.#gateways.length].PORT, path, options)
  }

  async close() {
    await Promise.all(this.instances.map((instance) => this.kill(instance)))
  }

  #spawn(role, args, ports) {
    const child = spawn(process.execPath, args, {
      cwd: this.#project,
      env: { ...env, ...this.#settings, ...ports },
    })
    const instance = { role, child, output: '', ended: once(child, 'close').then(([code]) => code) }
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (instance.output += text))
    this.instances.push(instance)
    return instance
  }

  #remove(instance) {
    const wasListed = this.#gateways.includes(instance)
    this.#gateways = this.#gateways.filter((each) => each !== instance)
    return wasListed
  }
}

function send(port, path, { body, headers } = {}) {
  const method = body === undefined ? 'GET' : 'POST'
  const all = { 'content-type': 'application/json', ...headers }
  return new Promise((resolve, reject) => {
    request({ host: '127.0.0.1', port, path, method, headers: all, agent: false }, resolve)
      .on('error', reject)
      .end(JSON.stringify(body))
  })
}
