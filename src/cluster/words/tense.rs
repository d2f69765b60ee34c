//! What still holds is said in the present tense, and what has ended in the past.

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

    /// `has` or `have`, after a number.
    pub fn have(self, number: usize) -> &'static str {
        self.pick(if number == 1 { "has" } else { "have" }, "had")
    }
}
