//! Constraints without effect are reported with the reason; others aren't.

use ringwright_scheduler::cib::{
    Cib, CibBuilder, Clone, Colocation, Constraint, Expression, Group, HistoryEntry, INFINITY,
    Location, Order, Primitive, ResourceSet, Rule,
};
use ringwright_scheduler::{Options, ineffective_constraints, place};

fn dummy(id: &str) -> Primitive {
    Primitive::new(id, "ocf:pacemaker:Dummy")
}

fn cluster() -> CibBuilder {
    let db = Primitive::new("db", "ocf:pacemaker:Stateful");
    let agents = Group::new("agents", [dummy("agent")]);
    Cib::builder()
        .option("stonith-enabled", "false")
        .node("n1")
        .node("n2")
        .resource(dummy("ip"))
        .resource(dummy("mail"))
        .resource(Clone::new("web-clone", dummy("web")))
        .resource(Clone::new("agents-clone", agents))
        .resource(Clone::promotable("db-clone", db))
}

/// Returns the cluster with one more constraint, whose references may be invalid.
fn with(constraint: impl Into<Constraint>) -> Cib {
    let mut cib = cluster().build().expect("the parts fit together");
    let mut constraint = constraint.into();
    let attrs = match &mut constraint {
        Constraint::Location(it) => &mut it.attrs,
        Constraint::Colocation(it) => &mut it.attrs,
        Constraint::Order(it) => &mut it.attrs,
        Constraint::Ticket(it) => &mut it.attrs,
    };
    attrs.set("id", "c");
    cib.constraints.push(constraint);
    cib
}

fn reasons(cib: &Cib) -> Vec<String> {
    let found = ineffective_constraints(cib, &Options::default()).expect("it is supported");
    found.iter().map(ToString::to_string).collect()
}

fn location(resource: &str) -> Location {
    Location::new(resource, "n1", 100)
}

fn colocation(one: &str, two: &str) -> Colocation {
    Colocation::new(one, two, INFINITY)
}

fn order(first: &str, then: &str) -> Order {
    Order::new(first, then)
}

#[test]
fn ineffective_constraints_are_explained() {
    let cases: Vec<(Constraint, &str)> = vec![
        (location("ipp").into(), "no resource is called ipp"),
        (
            location("web").into(),
            "web is part of web-clone, which must be named instead",
        ),
        (
            location("agents").into(),
            "agents is part of agents-clone, which must be named instead",
        ),
        (
            Location::new("ip", "n3", 100).into(),
            "no node is called n3",
        ),
        (Location::new("ip", "n1", 0).into(), "its score is 0"),
        (
            location("ip").set("role", "Promoted").into(),
            "ip is not a promotable clone, so it is never Promoted",
        ),
        (
            Location::by_rules(
                "ip",
                [Rule::all([Expression::compare("site", "eq", "a")]).score(100)],
            )
            .into(),
            "no node satisfies its rule: none has the attribute site",
        ),
        (colocation("ip", "ipp").into(), "no resource is called ipp"),
        (Colocation::new("ip", "mail", 0).into(), "its score is 0"),
        (
            colocation("db-clone", "db-clone")
                .set("node-attribute", "site")
                .into(),
            "both sides are db-clone",
        ),
        (
            colocation("ip", "db-clone")
                .set("rsc-role", "Promoted")
                .into(),
            "ip is not a promotable clone, so it is never Promoted; at most, db-clone prefers the nodes that ip prefers",
        ),
        (
            Order::of_sets([ResourceSet::new(["ip", "mail"]).set("sequential", "false")]).into(),
            "the only set has sequential=false",
        ),
        (order("ip", "ip").into(), "both sides are ip"),
        // Without `then-action`, the second action is the same as the first.
        (
            order("db-clone", "ip")
                .set("first-action", "promote")
                .into(),
            "ip is not a promotable clone, so it is never Promoted",
        ),
    ];
    for (constraint, reason) in cases {
        let cib = with(constraint);
        assert_eq!(reasons(&cib), [format!("c has no effect: {reason}")]);
        let changes = |cib: &Cib| place(cib, &Options::default()).unwrap().changes;
        assert_eq!(
            changes(&cib),
            changes(&cluster().build().unwrap()),
            "{reason}"
        );
    }
}

#[test]
fn effective_constraints_are_not_listed() {
    let cases: [Constraint; 8] = [
        location("ip").into(),
        location("db-clone").set("role", "Promoted").into(),
        Location::new("ip", "n1", 0)
            .set("resource-discovery", "never")
            .into(),
        colocation("ip", "db-clone")
            .set("with-rsc-role", "Promoted")
            .into(),
        // Any instance of the clone will do.
        colocation("ip", "web-clone")
            .set("with-rsc-role", "Promoted")
            .into(),
        order("db-clone", "ip")
            .set("first-action", "promote")
            .set("then-action", "start")
            .into(),
        order("ip", "mail").set("kind", "Optional").into(),
        // The order has an effect: `mail` waits for ever.
        order("ip", "mail")
            .set("first-action", "promote")
            .set("then-action", "start")
            .into(),
    ];
    for constraint in cases {
        assert_eq!(reasons(&with(constraint)), Vec::<String>::new());
    }
}

#[test]
fn the_name_of_a_known_instance_refers_to_its_clone() {
    let ran = cluster().history("n1", "web", [HistoryEntry::completed("start", 0, 0)]);
    let mut cib = ran.build().unwrap();
    cib.constraints = with(location("web")).constraints;
    assert_eq!(reasons(&cib), Vec::<String>::new());
}

#[test]
fn other_members_of_a_set_still_apply() {
    let set = ResourceSet::new(["ip", "ipp", "mail"]);
    let cib = with(Order::of_sets([set]));
    assert_eq!(
        reasons(&cib),
        ["c: no resource is called ipp; the other members are not affected"]
    );
}

#[test]
fn a_pattern_with_perls_digit_class_is_explained() {
    let mut by_pattern = location("ip").set("rsc-pattern", r"i\d*p\d");
    by_pattern.attrs.remove("rsc");
    assert_eq!(
        reasons(&with(by_pattern)),
        [
            r"c has no effect: no resource matches i\d*p\d, where \d is the letter d; a digit is [0-9]"
        ]
    );
}
