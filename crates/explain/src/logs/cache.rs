//! Findings that several rules use.

use std::cell::OnceCell;

use crate::answer::Answer;

/// Answers that other rules use, too, so that each is only computed once.
#[derive(Debug, Default)]
pub(crate) struct Cache {
    pub(crate) random_loss: OnceCell<Option<Answer>>,
    pub(crate) no_path: OnceCell<Option<Answer>>,
    pub(crate) no_link_between: OnceCell<Option<Answer>>,
    pub(crate) never_there: OnceCell<Option<Answer>>,
    pub(crate) two_node: OnceCell<Option<Answer>>,
    pub(crate) two_clusters: OnceCell<Option<Answer>>,
}
