import { afterAll, beforeAll, describe } from 'vitest'
import { freePort } from '../free-port.ts'
import { describeAsyncOrders } from './async-orders.ts'
import { describeAudit } from './audit.ts'
import { describeConsole } from './console.ts'
import { describeWithoutStock } from './degraded.ts'
import { describeGateway } from './gateway.ts'
import { type OpenShop, openShop } from './open-shop.ts'
import { describePage } from './page.ts'
import { describeLostReply } from './page-visit.ts'
import { describePayLater } from './pay-later.ts'
import { describeShopper } from './shopper.ts'

// These tests share one shop, because starting its processes takes longer than most tests.

let shop: OpenShop
let consolePort: number
const theShop = (): OpenShop => shop

beforeAll(async () => {
  consolePort = await freePort()
  shop = await openShop('--console-port', String(consolePort))
})

afterAll(() => shop?.close())

describe('the console', () => describeConsole(theShop, () => consolePort))
describe('the audit', () => describeAudit(theShop))
describe('an order that is paid later', () => describePayLater(theShop))
describe('the gateway', () => describeGateway(theShop))
describe('a shopper', () => describeShopper(theShop))
describe('the page in Chromium', () => describeLostReply(theShop))
describe('the page of the shop', () => describePage(theShop))
describe('asynchronous orders', () => describeAsyncOrders(theShop))
describe('with both stock providers gone', () => describeWithoutStock(theShop))
