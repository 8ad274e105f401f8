import { expect, it } from 'vitest'
import { clientOf } from '../tools/console/client.ts'
import type { OpenShop } from './open-shop.ts'

export function describeConsole(theShop: () => OpenShop, consolePort: () => number): void {
  it("prints the link of a console that shows the shop's services, queues and transactions", async () => {
    const [, link] = await theShop().program.printed(/in the console:\s+(http:\S+)\n/)
    expect(new URL(link).port, '--console-port').toBe(String(consolePort()))
    const page = clientOf(link)
    const names = async (view) => (await page.view(view)).items.map(({ name }) => name)
    await expect.poll(() => names('services')).toEqual(expect.arrayContaining(['order', 'stock']))
    await expect.poll(() => names('queues')).toContainEqual(expect.any(String))
    await expect.poll(() => page.view('overview')).toMatchObject({ problems: { items: [] }, unchecked: [] })
  })
}
