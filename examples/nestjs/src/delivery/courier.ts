import { Injectable } from '@nestjs/common'

/** Stands in for another company's API, which gives the same answer to a repeated booking, and is sometimes busy. */
@Injectable()
export class Courier {
  async book(orderId: string, attempt: number): Promise<string> {
    if (attempt === 1 && orderId.startsWith('0')) throw new Error('the courier is busy')
    return `parcel-${orderId.slice(0, 8)}`
  }
}
