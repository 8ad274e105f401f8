// Stand-ins for a Java provider and its registry. Everything closes when the test ends.
import { createServer } from 'node:net'
import { onTestFinished } from 'vitest'
import { HessianReader } from '../../src/dubbo/hessian/reader.ts'
import { createDubboClient, openDubboRegistry } from '../../src/dubbo/index.ts'
import { ClassicFrames, encodeClassic } from '../../src/dubbo/wire/classic.ts'
import { startServer } from '../../src/testing/index.ts'
import { classicBytes, listening, writeZnodes } from './recording.ts'

export function kept(resource) {
  onTestFinished(() => resource.close())
  return resource
}

/** The body of a response that consists of these Hessian values. */
export const bodyOf = (...values) => encodeClassic(0, 0, 0n, values).subarray(16)
export const result = (value) => ({ body: bodyOf(1, value) })

/** A dubbo:// provider of methods with at most one parameter. Resolves with its port. */
export async function classicProvider(answer) {
  const server = createServer((socket) => {
    const frames = new ClassicFrames(1 << 20)
    const reply = async ({ id, body }) => {
      const reader = new HessianReader(body)
      const [, path, version, method, descriptors] = Array.from({ length: 5 }, () => reader.value())
      if (descriptors !== '') reader.value()
      const { items } = reader.value()
      const attachments = Object.fromEntries(
        items.flatMap((key, at) => (at % 2 ? [] : [[key, items[at + 1]]])),
      )
      const response = await answer({ path, version, method, attachments })
      socket.write(classicBytes({ flags: 2, status: 20, ...response }, id))
    }
    socket.on('error', () => {})
    socket.on('data', (chunk) => {
      for (const frame of frames.push(chunk)) if (!(frame.flags & 0x20)) void reply(frame)
    })
  })
  return kept(await listening(server)).port
}

export const announce = (url, providers) =>
  writeZnodes(
    url,
    Object.fromEntries(
      providers.map((one) => [`/dubbo/demo.Stock/providers/${encodeURIComponent(one)}`, '']),
    ),
  )

/** A registry that lists these provider URLs for `demo.Stock`, and a client of it. */
export async function consumerOf(providers, options = {}) {
  const { url } = kept(await startServer({ only: ['coordination'], tickMs: 2_000 }))
  await announce(url, providers)
  const registry = kept(await openDubboRegistry(url, { coalesceMs: 1 }))
  return { url, registry, client: kept(createDubboClient({ registry, timeoutMs: 60_000, ...options })) }
}
