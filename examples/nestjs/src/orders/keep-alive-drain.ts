import type { Server } from 'node:http'
import type { Socket } from 'node:net'
import { type BeforeApplicationShutdown, Injectable, type OnModuleInit } from '@nestjs/common'
import { HttpAdapterHost } from '@nestjs/core'

/**
 * Ends the keep-alive connections before Nest closes its HTTP server. Node would close the idle ones at once, which resets a
 * request that is on its way, and would keep serving the busy ones.
 */
@Injectable()
export class KeepAliveDrain implements OnModuleInit, BeforeApplicationShutdown {
  /** Each connection that has had a request, with the promise of its end. */
  private readonly connections = new Map<Socket, Promise<unknown>>()
  private isStopping = false

  constructor(private readonly http: HttpAdapterHost) {}

  onModuleInit(): void {
    // A script that starts this module has no HTTP server.
    const server: Server | undefined = this.http.httpAdapter?.getHttpServer()
    server?.prependListener('request', ({ socket }, response) => {
      if (this.isStopping) response.setHeader('Connection', 'close')
      else if (!this.connections.has(socket)) this.connections.set(socket, this.forgetWhenClosed(socket))
    })
  }

  /** A busy connection ends after its next response, and an idle one after the server's `keepAliveTimeout`, by default 5 s. */
  async beforeApplicationShutdown(): Promise<void> {
    this.isStopping = true
    await Promise.all(this.connections.values())
  }

  private async forgetWhenClosed(socket: Socket): Promise<void> {
    await new Promise((resolve) => socket.once('close', resolve))
    this.connections.delete(socket)
  }
}
