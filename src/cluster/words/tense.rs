//! Chooses the form of a verb. Sentences use the present tense for what is still true, and the past for what has ended.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Tense {
    Present,
    Past,
}

impl Tense {
    pub fn pick<'w>(self, present: &'w str, past: &'w str) -> &'w str {
        match self {
            Tense::Present => present,
            Tense::Past => past,
        }
    }

    pub fn is(self) -> &'static str {
        self.pick("is", "was")
    }

    pub fn has(self) -> &'static str {
        self.pick("has", "had")
    }

    /// Returns the form of "to have" that follows this number of things.
    pub fn have(self, number: usize) -> &'static str {
        self.pick(if number == 1 { "has" } else { "have" }, "had")
    }
}
