import { DataSourceOptions } from 'typeorm'
import { Delivery } from './delivery/delivery.entity'
import { Order } from './orders/order.entity'
import { Report } from './orders/report.entity'
import { Item } from './stock/item.entity'

const postgres = { type: 'postgres', poolSize: Number(process.env.DATABASE_POOL_SIZE ?? 10) } as const

/** Each service has a database of its own. */
export const databases = {
  orders: { ...postgres, url: process.env.ORDERS_DATABASE_URL, entities: [Order, Report] },
  stock: { ...postgres, url: process.env.STOCK_DATABASE_URL, entities: [Item] },
  delivery: { ...postgres, url: process.env.DELIVERY_DATABASE_URL, entities: [Delivery] },
} satisfies Record<string, DataSourceOptions>
