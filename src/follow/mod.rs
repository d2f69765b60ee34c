//! Follows a log while a server writes it.
