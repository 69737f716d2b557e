# Tells Argo CD when Quorate's resources are healthy. Merge it into the ConfigMap argocd-cm, and keep any other
# customizations that it has.
data:
  resource.customizations: |
    quorate.io/*:
      health.lua: |
        local status = obj.status
        if status == nil or status.observedGeneration ~= obj.metadata.generation then
          return { status = "Progressing", message = "Waiting for the operator" }
        end
        local rules = {
          { "Stalled", "True", "Degraded" },
          { "Failed", "True", "Degraded" },
          { "Reconciling", "True", "Progressing" },
          { "Ready", "False", "Degraded" },
        }
        for _, rule in ipairs(rules) do
          for _, condition in ipairs(status.conditions or {}) do
            if condition.type == rule[1] and condition.status == rule[2] then
              return { status = rule[3], message = condition.message }
            end
          end
        end
        return { status = "Healthy" }
