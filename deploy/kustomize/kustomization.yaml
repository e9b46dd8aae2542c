# varve.yaml is the chart with its default values. After a change of the chart, run:
#   helm template varve deploy/helm > deploy/kustomize/varve.yaml
#
# An overlay may set namespace and images. It must not rename the objects (namePrefix), because the
# nodes find each other by these names.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - varve.yaml
