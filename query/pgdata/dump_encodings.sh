#!/bin/sh
# Writes encodings.tsv with the answers of a running PostgreSQL 15, which takes some minutes:
#   dump_encodings.sh 'host=127.0.0.1 user=postgres'
# A row is an encoding, a direction, the first of some codes that follow each other in their last byte, and
# their characters. ASCII is the same everywhere, and left out. The directions:
#   =  both ways     <  only from the code to the character     >  only from the character to the code
#   &  both ways, and the characters are one: a letter and its accent
# The codes of GB18030 with 4 bytes are left out: they are what remains of Unicode, in its order.
set -eu
dsn=${1:?usage: dump_encodings.sh DSN}
cd "$(dirname "$0")"
PGCLIENTENCODING=UTF8 psql -X -q "$dsn" >encodings.tsv <<'END'
create function pg_temp.decoded(code bytea, encoding text) returns text language plpgsql as
	$$ begin return convert_from(code, encoding); exception when others then return null; end $$;
create function pg_temp.encoded(letter text, encoding text) returns bytea language plpgsql as
	$$ begin return convert_to(letter, encoding); exception when others then return null; end $$;
create temp table encoding as
	select name, pg_encoding_max_length(n) as bytes
	from generate_series(1, 41) n, pg_encoding_to_char(n) name where name not in ('UTF8', 'MULE_INTERNAL');
create temp table encoded as
	select name, code, letter from encoding, generate_series(128, 196607) n, chr(n) letter, pg_temp.encoded(letter, name) code
	where n not between 55296 and 57343 and (n < 65536 or n >= 131072 and name in ('EUC_TW', 'EUC_JIS_2004', 'SHIFT_JIS_2004'))
		and length(code) < 4 + (name <> 'GB18030')::int;
create temp table decoded as
	with high(byte) as (select decode(to_hex(n), 'hex') from generate_series(161, 254) n),
	possible(code) as (
		select decode(to_hex(n), 'hex') from generate_series(128, 255) n
		union all select decode(to_hex(n), 'hex') from generate_series(32768, 65535) n
		union all select '\x8f' || a.byte || b.byte from high a, high b
		union all select '\x8e' || a.byte || b.byte || c.byte from high a, high b, high c where a.byte < '\xa8'),
	codes as (
		select name, code from encoding, possible where length(code) <= bytes and (length(code) < 4 or name = 'EUC_TW')
		union select name, code from encoded)
	select name, code, letter from codes, pg_temp.decoded(code, name) letter
	where get_byte(code, 0) > 127 and char_length(letter) <= least(length(code), 2)
		and not (name in ('SJIS', 'SHIFT_JIS_2004') and length(code) = 2 and get_byte(code, 0) between 161 and 223);
copy (
	with direction as (
		select name, code, letter,
			case when d.letter is null then '>' when char_length(letter) = 2 then '&' when e.letter is null then '<' else '=' end as way
		from decoded d full join encoded e using (name, code, letter)),
	run as (
		select *, substr(code, 1, length(code) - 1) as head, get_byte(code, length(code) - 1)
			- row_number() over (partition by name, way, substr(code, 1, length(code) - 1) order by code, letter) as start
		from direction)
	select name, way, encode(min(code::text)::bytea, 'hex'), string_agg(letter, '' order by code)
	from run group by name, way, head, start, case when way = '&' then letter end
	order by pg_char_to_encoding(name), ascii(way), 3, 4
) to stdout;
END
