"""Generated chains of certificates, and the two programs that judge them."""
