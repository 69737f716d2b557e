#!/usr/bin/env bash
# publish-images.sh ARCHITECTURE=FOLDER…: pushes the images that `npm run release` has saved in each folder, as
# TAG-ARCHITECTURE. Then it gives each TAG an index of all architectures, and prints the names of these images.
set -euo pipefail
declare -A parts
for given in "$@"; do
  for file in "${given#*=}"/quorate-*-image.tar; do
    # All architectures have the same name, so an image is renamed before the next one is loaded.
    image=$(docker load --input "$file" | sed -n 's/^Loaded image: //p')
    part=$image-${given%%=*}
    docker tag "$image" "$part"
    docker push "$part" >&2
    parts[$image]+=" $part"
  done
done
for image in "${!parts[@]}"; do
  read -ra sources <<<"${parts[$image]}"
  [ "${#sources[@]}" = $# ] || { echo "$image was not built for every architecture" >&2; exit 1; }
done
for image in "${!parts[@]}"; do
  read -ra sources <<<"${parts[$image]}"
  docker buildx imagetools create --tag "$image" "${sources[@]}" >&2
  echo "$image"
done
