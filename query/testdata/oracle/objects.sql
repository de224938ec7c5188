select 'array_in(cstring,oid,integer)'::regprocedure
select 'array_in(cstring,oid,integer)'::regprocedure::oid
select 'array_in( cstring , oid, int4 )'::regprocedure
select 'pg_catalog.array_in(cstring,oid,integer)'::regprocedure
select 'now()'::regprocedure
select 'now( )'::regprocedure
select 'now'::regprocedure
select 'now('::regprocedure
select 'now()x'::regprocedure
select 'now(,)'::regprocedure
select 'now(int,)'::regprocedure
select 'now(nosuch)'::regprocedure
select 'now(int)'::regprocedure
select 'x.now()'::regprocedure
select 'public.now()'::regprocedure
select '"now"()'::regprocedure
select '"Now"()'::regprocedure
select 'NOW()'::regprocedure
select 'substring(text, int, int)'::regprocedure
select 'lower("char")'::regprocedure
select 'lower(text)'::regprocedure
select 'numeric(numeric, int)'::regprocedure
select 'format(text, "any")'::regprocedure
select 'format(text, variadic "any")'::regprocedure
select 'varchar(varchar(10), int, bool)'::regprocedure
select 'timezone(text, timestamp with time zone)'::regprocedure
select 'array_append(anycompatiblearray, anycompatible)'::regprocedure
select 'array_length(int[], int)'::regprocedure
select '0'::regprocedure, '-'::regprocedure, '1299'::regprocedure, '4294967295'::regprocedure
select '4294967296'::regprocedure
select ''::regprocedure
select ' '::regprocedure
select 'a.b.c.d()'::regprocedure
select 'a.b.c()'::regprocedure
select 'now'::regproc, 'pg_catalog.now'::regproc, '"now"'::regproc
select 'lower'::regproc
select 'nosuch'::regproc
select 'x.now'::regproc
select 'public.now'::regproc
select ''::regproc
select 'a b'::regproc
select 'a.'::regproc
select '"a'::regproc
select '-'::regproc, '0'::regproc, '12345678'::regproc
select '-1'::regproc
select 'a.b.c.d'::regproc
select 'a.b.c'::regproc
select oid::regproc from pg_proc where proname in ('now', 'lower', 'left', 'abs') order by oid
select oid::regprocedure from pg_proc where proname !~ 'plpgsql|truetyp' order by oid
select oid::regproc from pg_proc where proname !~ 'plpgsql|truetyp' order by oid
select oid::regoper from pg_operator order by oid
select oid::regoperator from pg_operator order by oid
select '+'::regoper
select '||/'::regoper
select 'pg_catalog.||/'::regoper
select 'x.||/'::regoper
select '=~='::regoper
select 'nosuch'::regoper
select '@#@#'::regoper
select ''::regoper
select '-'::regoper
select '0'::regoper, '99999999'::regoper
select '+(int,int)'::regoperator
select '+ ( int , int4)'::regoperator
select 'pg_catalog.+(integer,integer)'::regoperator
select '+(none,integer)'::regoperator
select '-(NONE,integer)'::regoperator
select '-(integer)'::regoperator
select '-(integer,none)'::regoperator
select '-(integer,integer,integer)'::regoperator
select '-()'::regoperator
select '-'::regoperator
select '0'::regoperator, '99999999'::regoperator
select '@#@#(int,int)'::regoperator
select 'x.+(int,int)'::regoperator
select '*(text,text)'::regoperator
select '=(int,nosuch)'::regoperator
select 'english'::regconfig, 'pg_catalog.english'::regconfig, '"english"'::regconfig
select 'nosuch'::regconfig
select 'x.nosuch'::regconfig
select 'public.english'::regconfig
select ''::regconfig
select '-'::regconfig, '0'::regconfig, '1234567'::regconfig, 'simple'::regconfig::oid
select 'simple'::regdictionary, 'pg_catalog.simple'::regdictionary, 'simple'::regdictionary::oid, '-'::regdictionary
select 'english_stem'::regdictionary
select 'nosuch'::regdictionary
select 'x.nosuch'::regdictionary
select '"C"'::regcollation, 'pg_catalog."C"'::regcollation, '"C"'::regcollation::oid, '-'::regcollation, '0'::regcollation, '"POSIX"'::regcollation, '"default"'::regcollation
select 'C'::regcollation
select 'nosuch'::regcollation
select 'x."C"'::regcollation
select 'public."C"'::regcollation
select 'int4'::regtype, 'integer'::regtype, ' INTEGER '::regtype, 'pg_catalog.int4'::regtype, 'int[]'::regtype, 'int[3][4]'::regtype, 'varchar(10)'::regtype, '"char"'::regtype, 'char'::regtype, '_int4'::regtype, 'numeric(10,2)'::regtype, 'timestamp with time zone'::regtype, 'timestamp(3)'::regtype, 'interval day to second'::regtype, 'int array'::regtype
select 'double precision'::regtype, 'bit varying(3)'::regtype, 'national character varying'::regtype, 'dec'::regtype, 'pg_catalog."char"'::regtype
select 'nosuch'::regtype
select 'x.nosuch'::regtype
select 'public.nosuch'::regtype
select 'public.int4'::regtype
select 'nosuch[]'::regtype
select 'setof int4'::regtype
select 'int4 int4'::regtype
select 'int4, int4'::regtype
select 'int4)'::regtype
select ''::regtype
select ' '::regtype
select 'int4 as x'::regtype
select '4'::regtype, '23'::regtype, '-'::regtype, '0'::regtype
select 'a.b.c.d'::regtype
select 'int4(3)'::regtype
select 'varchar(0)'::regtype
select 's.x%type'::regtype
select 'information_schema.sql_identifier'::regtype
select 'sql_identifier'::regtype
select 'pg_class'::regclass, 'pg_catalog.pg_class'::regclass, '"pg_class"'::regclass, 'PG_CLASS'::regclass, ' pg_class '::regclass, '-'::regclass, '0'::regclass, '1259'::regclass, '999999'::regclass
select 'nosuch'::regclass
select 'x.nosuch'::regclass
select 'public.nosuch'::regclass
select 'a.b.c.d'::regclass
select 'a.b.c'::regclass
select ''::regclass
select 'a b'::regclass
select '"Nosuch"'::regclass
select 'information_schema.tables'::regclass
select 'tables'::regclass
select 'pg_catalog'::regnamespace, '"public"'::regnamespace, 'PUBLIC'::regnamespace, '-'::regnamespace, '0'::regnamespace, '11'::regnamespace, '99999'::regnamespace
select 'nosuch'::regnamespace
select 'a.b'::regnamespace
select ''::regnamespace
select '"x'::regnamespace
select 'nosuch'::regrole
select 'a.b'::regrole
select ''::regrole
select '-'::regrole, '0'::regrole, '99999'::regrole
select to_regclass('pg_class'), to_regclass('nosuch'), to_regclass('x.nosuch'), to_regclass('1259'), to_regclass('-')
select to_regclass('a b')
select to_regclass('')
select to_regclass('a.b.c.d')
select to_regproc('now'), to_regproc('lower'), to_regproc('nosuch'), to_regproc('x.now'), to_regproc('1299')
select to_regproc('a b')
select to_regprocedure('now()'), to_regprocedure('now(int)'), to_regprocedure('x.now()')
select to_regprocedure('now')
select to_regprocedure('now(nosuch)')
select to_regprocedure('now(')
select to_regoper('+'), to_regoper('||/'), to_regoper('@#@#'), to_regoper('x.||/')
select to_regoperator('+(int,int)'), to_regoperator('+(int,text)'), to_regoperator('x.+(int,int)')
select to_regoperator('+')
select to_regoperator('+(int)')
select to_regoperator('+(int,int,int)')
select to_regtype('int4'), to_regtype('nosuch'), to_regtype('x.nosuch'), to_regtype('int4[]'), to_regtype('23')
select to_regtype('int4 int4')
select to_regtype('')
select to_regnamespace('public'), to_regnamespace('nosuch')
select to_regnamespace('a.b')
select to_regrole('nosuch')
select to_regrole('a.b')
select to_regcollation('"C"'), to_regcollation('nosuch'), to_regcollation('x.nosuch')
select to_regcollation('a b')
select 'now()'::text::regprocedure, '+(int,int)'::text::regoperator, 'english'::text::regconfig, '"C"'::text::regcollation, '||/'::text::regoper, 'now'::text::regproc, 'int4'::text::regtype, 'pg_class'::text::regclass, 'simple'::text::regdictionary, 'public'::text::regnamespace
select 'now()'::regprocedure::text, 'now()'::regprocedure::regproc, 'now'::regproc::regprocedure, '+(int,int)'::regoperator::regoper, 551::regoperator, 551::oid::regoper
select 'english'::regconfig = 13, 'now'::regproc = 1299::oid, 'int4'::regtype::int8, 23::int8::regtype, 23::int2::regtype
select 'now'::regproc::regtype
select array['int4', 'text']::regtype[], '{now(),"lower(text)"}'::regprocedure[]
select regclass('pg_class'), regtype('int4')
