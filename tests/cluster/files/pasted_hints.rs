//! A name in a hint is one word for a shell, whatever the file has.

use crate::harness::Cluster;
use crate::start::check;

/// `again BEFORE AFTER COMMAND…` repeats a command with the options that stand between these patterns in its message.
const AGAIN: &str = r#"again() {
        before=$1 after=$2; shift 2
        "$@" 2> said || :
        eval "\"\$@\" $(sed -n "s/.*$before\(--.*\) $after.*/\1/p" said | sed s/=COLUMN/=name/)"
    }"#;

#[tokio::test]
async fn an_option_from_a_hint_can_be_pasted() {
    let cluster = Cluster::start(1).await;
    let transcript = r#"ddb table create t id:int name; ddb table create days id:int day:date
        lines "id,o'; touch x; #" 1,a > f; again 'name; ' says ddb import t f
        lines "id,-Owner's name and all that this header goes on to say" 2,b > f; again 'name; ' says ddb import t f
        lines 'id,"two' 'lines"' 3,c > f; again 'name; ' says ddb import t f
        lines '{"a $(touch x)":[{"id":4,"name":"d"}]}' > f; again 'hint: ' takes ddb import t f
        rows 'SELECT name FROM t' => a b c d
        lines id,day "1,5'3'2024" > f; again 'use ' or ddb import days f
        rows 'SELECT day FROM days' => 2024-03-05
        test ! -e x
        sql 'CREATE TABLE "my rows" (a)'; ddb table index 'my rows' drop none ~> 4 ddb table index 'my rows' list"#;
    check(&cluster, AGAIN, transcript);
}
