import { Injectable } from '@nestjs/common'
import { Schedule } from 'fenbu/nestjs'
import type { Flow, Tick } from 'fenbu/workflow'
import type { DataSource } from 'typeorm'
import { Order } from './order.entity'
import { Report } from './report.entity'

@Injectable()
export class ReportsService {
  /** Runs at 03:00 UTC in one of the instances. The transaction commits exactly once, even if that instance crashes. */
  @Schedule('report', '0 3 * * *')
  report(flow: Flow<DataSource>, { at }: Tick): Promise<void> {
    return flow.transaction('count', async (tx) => {
      await tx.insert(Report, { at, paidOrders: await tx.countBy(Order, { status: 'paid' }) })
    })
  }
}
