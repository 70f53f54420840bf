# Fail if the key $OWN_KEY of coredns-custom would be a second block for $DOMAIN.

deadline=$(($(date +%s) + TIMEOUT))
until read_corefile; do
    [ "$(date +%s)" -lt "$deadline" ] || fail "Cannot read CoreDNS's ConfigMaps in kube-system ($found)"
    sleep 2
done
! serves "$corefile" "$imported" || fail "$TAKEN"
echo "CoreDNS has no other block for $DOMAIN"
