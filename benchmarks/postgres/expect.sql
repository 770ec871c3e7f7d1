-- The assertion that the audit procedures of the other files use.
create function expect(what text, expected numeric, actual numeric) returns void language plpgsql as $$
begin
    if (actual = expected) is not true then
        raise 'The % add up to %, but should add up to %.', what, actual, expected;
    end if;
end $$;
