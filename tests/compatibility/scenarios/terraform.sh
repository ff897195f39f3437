#!/bin/bash
# Terraform (or OpenTofu: PROGRAM=tofu) keeps and locks its state in Consul. No port, no provider download.
# shellcheck source=tests/compatibility/scenarios/lib.sh
. "$(dirname "$0")/lib.sh"
speaks consul
export TF_IN_AUTOMATION=1 TF_INPUT=0 TF_CLI_ARGS=-no-color TF_CLI_CONFIG_FILE=$W/cli.tfrc
echo 'disable_checkpoint = true' >cli.tfrc
T=$BIN/${PROGRAM:-terraform}
cat >main.tf <<EOF
terraform {
  backend "consul" {
    address = "$ADDR"
    scheme  = "http"
    path    = "$ID/state"
  }
}
variable "v" { default = "one" }
variable "gate" { default = "true" }
resource "terraform_data" "x" {
  input            = file("input")
  triggers_replace = var.v
  provisioner "local-exec" { command = var.gate }
}
output "v" { value = var.v }
EOF
echo small >input
apply() { "$T" apply -auto-approve -var "v=$1" >apply.out && says "$1" "$T" output -raw v; }
locked() {
	# shellcheck disable=SC2016 # the provisioner's shell expands it
	spawn slow "$T" apply -auto-approve -var v=two -var 'gate=touch held; for i in $(seq 300); do [ -e go ] && break; sleep 0.2; done'
	within 30 test -e held && ! "$T" plan >plan.out 2>&1 && grep 'Error acquiring the state lock' plan.out
	local r=$?; touch go; wait $last && [ $r = 0 ] && says two "$T" output -raw v
}
large() { head -c 300000 /dev/urandom | base64 -w0 >input; apply three && echo small >input && apply four; }
spaces() { "$T" workspace new other && "$T" workspace select default && "$T" workspace list | grep other && "$T" workspace delete other; }
destroy() { "$T" destroy -auto-approve && says "" "$T" state list; }
step "init" "$T" init || exit
step "apply" apply one
step "a second run is locked out" locked
step "a state above 512 KiB (stored in chunks)" large
step "workspaces" spaces
step "destroy" destroy
drop $ID/ >/dev/null
