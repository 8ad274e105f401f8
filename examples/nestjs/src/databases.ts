import { DataSourceOptions } from 'typeorm'
import { Delivery } from './delivery/delivery.entity'
import { Order } from './orders/order.entity'
import { Report } from './orders/report.entity'
import { Item } from './stock/item.entity'

/** Each service has a database of its own. */
export const databases = {
  orders: { type: 'postgres', url: process.env.ORDERS_DATABASE_URL, entities: [Order, Report] },
  stock: { type: 'postgres', url: process.env.STOCK_DATABASE_URL, entities: [Item] },
  delivery: { type: 'postgres', url: process.env.DELIVERY_DATABASE_URL, entities: [Delivery] },
} satisfies Record<string, DataSourceOptions>
