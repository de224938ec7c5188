// Prints the node to which a URL with several hosts leads: node hosts.js URL.
'use strict';
const sql = require('postgres').default(process.argv[2]);

sql`SHOW walle.node`.then(([row]) => {
  console.log(row['walle.node']);
  return sql.end();
});
