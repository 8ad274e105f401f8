// A client of Nacos uses the HTTP port of its URL, and the gRPC port, which is larger by 1,000.
import { FaultProxy } from '../../src/testing/fault-proxy.ts'
import { freePortsAt } from '../free-port.ts'

/** Returns an HTTP port, and reserves the gRPC port too. */
export async function freeNacosPort(): Promise<number> {
  return (await freePortsAt([0, 1_000]))[0]
}

export const portOf = (url: string) => Number(new URL(url).port)
export const withPort = (url: string, port: number) => url.replace(`:${portOf(url)}`, `:${port}`)

/** Puts a proxy before each port. The faults of `proxy` apply to gRPC. */
export async function behindProxy(url: string) {
  const port = await freeNacosPort()
  const host = new URL(url).hostname
  const http = await FaultProxy.open({ host, port: portOf(url) }, port)
  const proxy = await FaultProxy.open({ host, port: portOf(url) + 1_000 }, port + 1_000)
  return {
    url: withPort(url, port).replace(`${host}:${port}`, `127.0.0.1:${port}`),
    proxy,
    close: () => Promise.all([http.close(), proxy.close()]),
  }
}
