import { createHash, timingSafeEqual } from 'node:crypto'
import { type CanActivate, type ExecutionContext, Injectable } from '@nestjs/common'
import type { FenbuRequest } from 'fenbu/nestjs'

/** Admits only callers that know `STOCK_TOKEN`. For a call, the request's headers are the metadata that the caller sent. */
@Injectable()
export class TokenGuard implements CanActivate {
  private readonly expected: Buffer

  constructor() {
    if (!process.env.STOCK_TOKEN)
      throw new Error('set STOCK_TOKEN to the secret that the orders service sends')
    this.expected = digest(`Bearer ${process.env.STOCK_TOKEN}`)
  }

  canActivate(context: ExecutionContext): boolean {
    const { authorization } = context.switchToHttp().getRequest<FenbuRequest>().headers
    return timingSafeEqual(digest(String(authorization)), this.expected)
  }
}

/** `timingSafeEqual` compares only values of the same length. */
function digest(text: string): Buffer {
  return createHash('sha256').update(text).digest()
}
