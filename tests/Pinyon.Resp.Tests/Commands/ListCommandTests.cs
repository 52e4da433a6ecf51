namespace Pinyon.Resp.Tests.Commands;

// The expected replies are those of Redis 7.0.
public sealed class ListCommandTests
{
    [Fact]
    public void Pushes_and_pops_at_both_ends_of_a_list_reply_as_in_Redis() => Transcript.ExpectEverywhere("""
        LPUSHX l a => :0
        RPUSH l c d => :2
        EXPIRE l 100 => :1
        LPUSH l b a => :4
        RPUSHX l e f => :6
        LPOP l => a
        RPOP l 2 => [f, e]
        LPOP l 0 => []
        LPOP l -1 => -ERR value is out of range, must be positive
        LPOP l 1 2 => -ERR wrong number of arguments for 'lpop' command
        TTL l => :100
        LLEN l => :3
        LMPOP 2 x l RIGHT => [l, [d]]
        LMPOP 1 l UP => -ERR syntax error
        LMPOP 1 l LEFT COUNT 9 => [l, [b, c]]
        EXISTS l => :0
        LPOP l 1 => (nil)
        SET s v => OK
        LPUSH s a => -WRONGTYPE Operation against a key holding the wrong kind of value
        LMPOP 2 l s LEFT => -WRONGTYPE Operation against a key holding the wrong kind of value
        """);

    [Fact]
    public void List_edits_by_index_and_by_value_reply_as_in_Redis() => Transcript.ExpectEverywhere("""
        LSET l 0 a => -ERR no such key
        LINDEX l x => (nil)
        RPUSH l a b a c a => :5
        LINDEX l -2 => c
        LINDEX l 5 => (nil)
        LINDEX l x => -ERR value is not an integer or out of range
        LSET l -1 A => OK
        LSET l 5 x => -ERR index out of range
        LINSERT l AFTER a x => :6
        LINSERT l BEFORE none x => :-1
        LINSERT none BEFORE a x => :0
        LRANGE l -99 99 => [a, x, b, a, c, A]
        LPOS l a RANK -1 => :3
        LPOS l a COUNT 0 => [:0, :3]
        LPOS l a RANK 2 MAXLEN 3 => (nil)
        LPOS l a RANK 0 => -ERR RANK can't be zero: use 1 to start from the first match, 2 from the…
        LPOS l a COUNT -1 => -ERR COUNT can't be negative
        LREM l -1 a => :1
        LTRIM l 1 -2 => OK
        LRANGE l 0 -1 => [x, b, c]
        LREM l 0 x => :1
        LTRIM l 1 0 => OK
        EXISTS l => :0
        """);

    [Fact]
    public void Moves_between_lists_and_within_one_list_reply_as_in_Redis() => Transcript.ExpectEverywhere("""
        RPUSH a 1 2 3 => :3
        SET s v => OK
        RPOPLPUSH none s => (nil)
        RPOPLPUSH a s => -WRONGTYPE Operation against a key holding the wrong kind of value
        RPOPLPUSH a a => 3
        LMOVE a b LEFT RIGHT => 3
        LMOVE a b RIGHT LEFT => 2
        LMOVE a b UP DOWN => -ERR syntax error
        LRANGE b 0 -1 => [2, 3]
        EXPIRE a 100 => :1
        LMOVE a a LEFT RIGHT => 1
        TTL a => :100
        RPOPLPUSH a b => 1
        EXISTS a => :0
        """);

    [Fact]
    public void An_LTRIM_that_removes_nothing_still_aborts_a_watching_transaction() => Transcript.ExpectEverywhere("""
        RPUSH l a => :1
        WATCH l => OK
        LTRIM l 0 -1 => OK
        MULTI => OK
        EXEC => (nil)
        """);
}
