//! Old options have the effect that they had.
