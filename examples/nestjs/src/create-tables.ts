// Creates the services' tables and some stock. A real application has migrations for this. fenbu creates its own tables.
import { DataSource } from 'typeorm'
import { databases } from './databases'
import { Item } from './stock/item.entity'

async function main(): Promise<void> {
  for (const options of Object.values(databases)) {
    const source = await new DataSource({ ...options, synchronize: true }).initialize()
    if (options === databases.stock) await source.manager.save(Item, { name: 'keyboard', pieces: 100 })
    await source.destroy()
  }
}

void main()
