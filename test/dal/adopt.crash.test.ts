import { adoptionCrashes } from './adopt-crashes.ts'

// The two steps that MariaDB commits by themselves. adopt.deep.test.ts has every step, on each engine.
adoptionCrashes('mariadb', /^(?:alter table .orders|rename table)/)
