//! Foreign or incomplete evidence never gets an all-clear.
