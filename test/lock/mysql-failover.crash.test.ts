import { itSurvivesFailovers } from './mysql-failover-cases.ts'

itSurvivesFailovers('MariaDB')
