# The site of the manual. build.py adds the pages and the navigation.
site_name: Holdfast
strict: true
use_directory_urls: false # a browser that reads files opens no index.html by itself
theme:
  name: material
  custom_dir: theme
  font: false # or the pages would load fonts from Google
  palette: { scheme: default, primary: blue grey, accent: blue }
  features: [navigation.top]
extra:
  generator: false
extra_css: [site.css]
plugins:
  - search:
      separator: '[\s\-/\[\]=,:]+'
markdown_extensions:
  - tables
  - sane_lists
  - pymdownx.superfences
  - pymdownx.highlight: { guess_lang: false, pygments_lang_class: true }
  - toc:
      permalink: true
      slugify: !!python/object/apply:pymdownx.slugs.slugify { kwds: { case: lower } } # the anchors that GitHub makes
