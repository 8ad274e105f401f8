import { adoption, TABLES } from './adopt.ts'
import { adoptionCrashes } from './adopt-crashes.ts'

adoption('mysql')

const split = { ...TABLES, users: { key: 'id', tablesPerSource: 2 } }
for (const engine of ['postgres', 'mariadb', 'mysql'])
  adoptionCrashes(
    engine,
    /^(?:create table|alter|rename|drop table|insert into fenbu_[dl]|update fenbu|lock)/,
    split,
  )
