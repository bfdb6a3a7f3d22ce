//! The model of rules, which make a constraint or a set of options depend on node attributes, the
//! date, or the resource. The scheduler evaluates them.

use alloc::vec::Vec;

use crate::cib::xml::Attrs;

/// A rule: expressions joined by `boolean-op`.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Rule {
    /// `id`, `boolean-op` (`and` if absent), `score`, `score-attribute`, `role`, or `id-ref` with a
    /// copy.
    pub attrs: Attrs,
    /// The joined expressions, in document order.
    pub expressions: Vec<Expression>,
}

impl Rule {
    /// Returns all expressions in document order, each nested rule followed by its own.
    #[must_use]
    pub fn all_expressions(&self) -> Vec<&Expression> {
        let mut all = Vec::new();
        for expression in &self.expressions {
            all.push(expression);
            if let Expression::Rule(inner) = expression {
                all.extend(inner.all_expressions());
            }
        }
        all
    }
}

/// One term of a rule.
#[derive(Clone, Debug, PartialEq)]
pub enum Expression {
    /// A nested rule.
    Rule(Rule),
    /// `expression`: compares a node attribute (`attribute`, `operation`, `type`, `value`,
    /// `value-source`).
    Attribute(Attrs),
    /// `date_expression`: compares the time.
    Date(DateExpression),
    /// `rsc_expression`: tests the resource's agent (`class`, `provider`, `type`).
    Resource(Attrs),
    /// `op_expression`: tests the operation (`name`, `interval`).
    Operation(Attrs),
}

/// A time comparison.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct DateExpression {
    /// `operation` (`gt`, `lt`, `in_range`, `date_spec`), `start`, `end`.
    pub attrs: Attrs,
    /// The child `duration`, added to `start`.
    pub duration: Option<Attrs>,
    /// The child `date_spec`.
    pub spec: Option<Attrs>,
}
