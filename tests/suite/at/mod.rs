//! `at`: the read API of Nomad at one moment.
