import { itKeepsListsWhileCommitsStall } from './mysql-failover-cases.ts'

itKeepsListsWhileCommitsStall('MariaDB')
