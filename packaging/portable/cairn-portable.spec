# packaging/build-portable prepares the files, and defines the cairn_ macros.

# The bundled libraries stay unchanged, and must not collide with the host's.
%global __os_install_post %{nil}
%global _build_id_links none
%global debug_package %{nil}

Name: cairn-portable
Version: %{cairn_version}
Release: %{cairn_release}
Summary: Cairn distributed filesystem, with its libraries
License: Apache-2.0 AND LicenseRef-bundled-libraries
AutoReqProv: no
Recommends: ca-certificates, fuse3, procps

%description
The command cairn, the mount helper and all daemons. See cairn-install(7).

%install
mkdir -p "%{buildroot}"
cp -al "%{cairn_root}"/. "%{buildroot}"

%post -f %{_sourcedir}/postinst

%preun -f %{_sourcedir}/prerm

%postun -f %{_sourcedir}/postrm

%files
%config(noreplace) /etc/logrotate.d/*
/sbin/*
/usr/bin/*
/usr/lib/cairn
/usr/lib/systemd/system/cairn-*
/usr/lib/systemd/system/*.wants/*
/usr/lib/sysusers.d/*
/usr/lib/tmpfiles.d/*
/usr/libexec/*
/usr/share/bash-completion/completions/*
/usr/share/cairn
/usr/share/doc/*
/usr/share/fish/vendor_completions.d/*
/usr/share/man/*/*
/usr/share/zsh/*/*
